// "make package CGO=1" links this file into the program, which then reads accounts only from /etc, like the shipped one.
// Otherwise a static glibc loads libnss_systemd when it looks for an unknown account, and crashes in it.
#include <nss.h>

__attribute__((constructor)) static void files_only(void) {
	__nss_configure_lookup("passwd", "files");
	__nss_configure_lookup("group", "files");
	__nss_configure_lookup("initgroups", "files");
}
