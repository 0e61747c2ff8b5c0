package compose

import (
	"context"
	"fmt"
	"net"
	"regexp"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// share is the node's own mount of a volume on NFS or SMB. Docker mounts such a volume only while a container runs.
// The mount is in no directory, so it ends with its descriptor, also if the node dies.
type share struct {
	mu   sync.Mutex
	from backing
	fd   int
	idle *time.Timer // nil: nothing is mounted
}

// shareIdleMax is longer than the pause between two stamps, and than the time that one may take.
const shareIdleMax = 3 * time.Minute

// dir returns a path to the share. It blocks if the server hangs.
func (s *share) dir(ctx context.Context, from backing) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.idle != nil && !s.idle.Stop() { // the timer closes the descriptor
		s.idle = nil
	} else if s.idle != nil && (from != s.from || unix.Fstatfs(s.fd, new(unix.Statfs_t)) != nil) {
		s.idle.Reset(0)
		s.idle = nil
	}
	if s.idle == nil {
		fd, err := mountDetached(ctx, from)
		if err != nil { // the options may have a password
			return "", fmt.Errorf("the mount of its %s share has failed: %w. Check the server and the volume's driver_opts", from.Options.Type, err)
		}
		s.from, s.fd, s.idle = from, fd, time.AfterFunc(shareIdleMax, func() { _ = unix.Close(fd) })
	}
	s.idle.Reset(shareIdleMax)
	return fmt.Sprintf("/proc/self/fd/%d", s.fd), nil
}

// notForFileSystem matches the options that Docker turns into flags of the mount.
var notForFileSystem = regexp.MustCompile(`^(|defaults|(no)?(suid|dev|exec|mand|(dir|rel|strict)?atime)|r?(private|shared|slave|unbindable))$`)

// mountDetached mounts as Docker's driver "local" does: without a helper program, and with an IP address in "addr".
func mountDetached(ctx context.Context, from backing) (fd int, err error) {
	fs, err := unix.Fsopen(from.Options.Type, unix.FSOPEN_CLOEXEC)
	if err != nil {
		return 0, err
	}
	defer func() { _ = unix.Close(fs) }()
	for _, option := range append(strings.Split(from.Options.O, ","), "source="+from.Options.Device) {
		key, value, hasValue := strings.Cut(option, "=")
		if key == "addr" {
			if value, err = addressOf(ctx, value); err != nil {
				return 0, err
			}
		}
		if hasValue {
			err = unix.FsconfigSetString(fs, key, value)
		} else if !notForFileSystem.MatchString(key) {
			err = unix.FsconfigSetFlag(fs, key)
		}
		if err != nil {
			return 0, err
		}
	}
	if err := unix.FsconfigCreate(fs); err != nil {
		return 0, err
	}
	return unix.Fsmount(fs, unix.FSMOUNT_CLOEXEC, unix.MOUNT_ATTR_NOSUID|unix.MOUNT_ATTR_NODEV|unix.MOUNT_ATTR_NOEXEC)
}

// addressOf prefers IPv4, as Docker does.
func addressOf(ctx context.Context, host string) (string, error) {
	all, err := net.DefaultResolver.LookupIPAddr(ctx, host)
	if err != nil {
		return "", err
	}
	for _, address := range all {
		if address.IP.To4() != nil {
			return address.String(), nil
		}
	}
	return all[0].String(), nil
}
