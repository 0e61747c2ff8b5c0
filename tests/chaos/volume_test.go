//go:build linux

package chaos

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// keeper is a process that undoes something when the test ends, even if the test is killed.
type keeper struct {
	cmd   *exec.Cmd
	stdin io.Closer
}

// keep starts a keeper in its own mount namespace, and waits until it is ready.
func (c *cluster) keep(args ...string) (*keeper, error) {
	cmd := exec.Command(stagehand(), args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Unshareflags: syscall.CLONE_NEWNS}
	var said strings.Builder
	cmd.Stderr = &said
	stdin, errIn := cmd.StdinPipe()
	out, errOut := cmd.StdoutPipe()
	if err := errors.Join(errIn, errOut); err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		return nil, fmt.Errorf("%w: %s", cmd.Wait(), &said)
	}
	k := &keeper{cmd, stdin}
	c.keepers = append(c.keepers, k)
	return k, nil
}

// volume is a file system on a loop device. Only its keeper and its hosts have it mounted.
type volume struct {
	dir    string // the mount point on the hosts
	root   string // the same directory, as the test reaches it
	number string // of the device, as major:minor
}

// volumeSize leaves room for the largest file of a row. The image is sparse.
const volumeSize = 6 << 30

// The requests FIFREEZE and FITHAW of linux/fs.h.
const (
	fiFreeze = 0xc0045877
	fiThaw   = 0xc0045878
)

// newVolume makes a volume that some hosts share. It skips the test if this machine can't freeze one.
func (c *cluster) newVolume(hosts []int) {
	c.t.Helper()
	v := &volume{dir: filepath.Join(c.dir, fmt.Sprint("v", len(c.volumes)))}
	if err := c.mount(v, hosts); err != nil {
		c.t.Skipf("SKIPPED: needs a file system that it can freeze (loop devices, ext4, mkfs.ext4 of e2fsprogs): %v", err)
	}
	c.volumes = append(c.volumes, v)
}

func (c *cluster) mount(v *volume, hosts []int) error {
	image := v.dir + ".img"
	if err := errors.Join(os.Mkdir(v.dir, 0o700), os.WriteFile(image, nil, 0o600), os.Truncate(image, volumeSize)); err != nil {
		return err
	}
	if out, err := exec.Command("mkfs.ext4", "-q", "-N", "20000", "-E", "lazy_journal_init=1,lazy_itable_init=0", image).CombinedOutput(); err != nil {
		return fmt.Errorf("mkfs.ext4: %w: %s", err, out)
	}
	k, err := c.keep("disk", image, v.dir)
	if err != nil {
		return err
	}
	v.root = fmt.Sprintf("/proc/%d/root%s", k.cmd.Process.Pid, v.dir)
	var inside, outside unix.Stat_t
	if err := errors.Join(unix.Stat(v.root, &inside), unix.Stat(v.dir, &outside)); err != nil {
		return err
	}
	if inside.Dev == outside.Dev { // a freeze would hit the machine's own file system
		return fmt.Errorf("nothing is mounted on %s", v.root)
	}
	v.number = fmt.Sprintf("%d:%d", unix.Major(inside.Dev), unix.Minor(inside.Dev))
	device, err := os.Readlink("/sys/dev/block/" + v.number)
	if err != nil {
		return err
	}
	for _, i := range hosts {
		h := c.net.hosts[i]
		h.in.do(func() { err = unix.Mount("/dev/"+filepath.Base(device), v.dir, "ext4", unix.MS_NOATIME, "") })
		if err != nil {
			return fmt.Errorf("mount on %s: %w", h.name, err)
		}
		h.volume = v
	}
	return errors.Join(v.freeze(true), v.freeze(false))
}

// freeze makes every write wait, as during a snapshot, or lets the writes continue. The test itself must
// not write to a frozen volume: it could then not be killed, and the keeper would never thaw the volume.
func (v *volume) freeze(on bool) error {
	root, err := os.Open(v.root)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	request := uint(fiThaw)
	if on {
		request = fiFreeze
	}
	return os.NewSyscallError("freeze or thaw", unix.IoctlSetInt(int(root.Fd()), request, 0))
}

// saveLogs copies the logs of the nodes from their volumes to the cluster's directory.
func (c *cluster) saveLogs() {
	for _, m := range c.nodes[1:] {
		if text, err := os.ReadFile(m.log); err == nil && m.host.volume != nil {
			m.log = filepath.Join(c.dir, filepath.Base(m.log))
			_ = os.WriteFile(m.log, text, 0o600)
		}
	}
}
