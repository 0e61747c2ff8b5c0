package cred

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/regent/regent/internal/lazy"
)

// checkGroup returns nil if the group's right to read a secret lets no other user read it.
// Kubernetes and Docker mount secrets with mode 0440.
func checkGroup(f *os.File, info fs.FileInfo) error {
	st, uid := info.Sys().(*syscall.Stat_t), os.Geteuid()
	if mode := info.Mode().Perm(); mode != 0o440 && (mode != 0o640 || int(st.Uid) == uid) {
		return errMode
	}
	groups, _ := os.Getgroups()
	if gid := int(st.Gid); gid != os.Getegid() && !slices.Contains(groups, gid) {
		return fmt.Errorf("and this process is not in its group %d", gid)
	}
	// With an ACL, the bits of the group stand for all users that the ACL names.
	if _, err := syscall.Getxattr(f.Name(), "system.posix_acl_access", nil); err == nil {
		return errors.New("and it has an ACL")
	}
	etc := map[string]string{}
	for _, name := range []string{"passwd", "group", "nsswitch.conf"} {
		text, err := os.ReadFile("/etc/" + name)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		etc[name] = string(text)
	}
	// The members of a group in a directory service are unknown. Only root may decide to trust them.
	if st.Uid != 0 && directoryService.MatchString(etc["nsswitch.conf"]) {
		return errMode
	}
	if other := otherMember(etc["passwd"], etc["group"], strconv.Itoa(uid), fmt.Sprint(st.Gid)); other != "" {
		return fmt.Errorf("and the user %s is in its group %d", other, st.Gid)
	}
	return nil
}

var directoryService = lazy.Compile(`(?m)^group:.*\b(sss|ldap|winbind|nis)\b`)

// otherMember returns a member of a group who is neither root nor this user, or "".
func otherMember(passwd, group, uid, gid string) string {
	var members []string
	harmless := []string{"", "sync", "shutdown", "halt", "operator"} // many images put these unused accounts into group 0
	for line := range strings.Lines(group) {
		if f := strings.Split(strings.TrimSpace(line), ":"); len(f) > 3 && f[2] == gid {
			members = append(members, strings.Split(f[3], ",")...)
		}
	}
	for line := range strings.Lines(passwd) {
		if f := strings.Split(line, ":"); len(f) > 3 && (f[2] == uid || f[2] == "0") {
			harmless = append(harmless, f[0])
		} else if len(f) > 3 && f[3] == gid {
			members = append(members, f[0])
		}
	}
	members = slices.DeleteFunc(members, func(name string) bool { return slices.Contains(harmless, name) })
	return append(members, "")[0]
}
