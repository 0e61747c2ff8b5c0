// Preloaded into each program of a test machine. While /run/hold exists, opening a file waits if its path contains that text.
// That makes a recovery as long as a test likes. rsync must go on with the copies.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

static int is_held(const char *path) {
	char text[64] = {0};
	int fd = syscall(SYS_openat, -100 /* AT_FDCWD */, "/run/hold", 0);
	if (fd < 0) return 0;
	long size = read(fd, text, sizeof text - 1);
	close(fd);
	return size > 0 && strstr(path, text) && strcmp(program_invocation_short_name, "rsync") != 0;
}

#define HOLD(result, name, second) \
	result name(const char *path, second how, int mode) { \
		while (is_held(path)) usleep(100000); \
		return ((result(*)(const char *, second, int))dlsym(RTLD_NEXT, #name))(path, how, mode); \
	}

HOLD(int, open, int)
HOLD(int, open64, int)
HOLD(void *, fopen64, const char *)
