package systemd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/coreos/go-systemd/v22/dbus"
	"golang.org/x/sys/unix"
)

// CgroupRoot is where the kernel shows the cgroups.
const CgroupRoot = "/sys/fs/cgroup"

// ErrSilent means that systemd has not answered in time.
var ErrSilent = errors.New("systemd does not answer. Run: systemctl status")

// Conn is a connection to systemd, for one unit.
type Conn struct {
	*dbus.Conn
	Ctx  context.Context // ends with the connection
	Name string
}

// With calls do() with a new connection. It starts over if the connection breaks, as in "systemctl daemon-reexec".
func With(ctx context.Context, name string, limit time.Duration, do func(Conn) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for patience := AnswerMax / 4; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
		connected, hangUp := context.WithCancel(ctx)
		unanswered := time.AfterFunc(patience, hangUp)
		conn, err := dbus.NewSystemdConnectionContext(connected)
		if err == nil {
			_, _ = conn.SystemStateContext(connected)
			unanswered.Stop()
			err = do(Conn{conn, connected, name})
		}
		if connected.Err() != nil { // quick retries of many units would keep a busy systemd from answering any
			patience = min(2*patience, WorkMax/2)
		}
		done := err == nil || conn != nil && connected.Err() == nil && conn.Connected() && !errors.Is(err, unix.EPIPE) && !errors.Is(err, unix.ECONNRESET)
		if hangUp(); done {
			return err
		}
	}
	return ErrSilent
}

// Other returns the same connection for another unit.
func (c Conn) Other(name string) Conn { return Conn{c.Conn, c.Ctx, name} }

// Property returns a property of a unit, or the zero value.
func Property[T any](all map[string]any, name string) T {
	value, _ := all[name].(T)
	return value
}

// HasJob reports whether a start or a stop of the unit with these properties waits or runs.
func HasJob(all map[string]any) bool {
	job := Property[[]any](all, "Job")
	return len(job) > 0 && job[0] != uint32(0)
}

// Await reads a state until it is the wanted one. Signals would be quicker, but get lost with a connection.
func Await[S any](read func() (S, error), wanted func(S) bool) (S, error) {
	for begin := time.Now(); ; time.Sleep(min(5*time.Millisecond+time.Since(begin)/10, Tick)) {
		if state, err := read(); err != nil || wanted(state) {
			return state, err
		}
	}
}

// Settle waits until the unit has no job, and reports whether it is active then.
func (c Conn) Settle() (active bool, _ error) {
	read := func() (map[string]any, error) { return c.GetAllPropertiesContext(c.Ctx, c.Name) }
	all, err := Await(read, func(all map[string]any) bool { return !HasJob(all) })
	return Property[string](all, "ActiveState") == "active", err
}

// Dismiss stops an auxiliary unit or a slice, and waits for that.
func (c Conn) Dismiss() error {
	_, err := c.StopUnitContext(c.Ctx, c.Name, "replace", nil)
	if err == nil {
		_, err = c.Settle()
	}
	return err
}

// Reload makes systemd read the files of all units again.
func (c Conn) Reload() error { return c.ReloadContext(c.Ctx) }

// CheckMachine returns why no unit can be an app here.
func CheckMachine() error {
	var tree unix.Statfs_t
	if _, err := os.Stat("/run/systemd/system"); err != nil {
		return errNoSystemd
	} else if os.Geteuid() != 0 {
		return errors.New("only root can manage a unit. Run the node as root, as the packaged service does")
	} else if _, err := os.Stat(Flock); err != nil {
		return errors.New(Flock + " is missing. Install util-linux")
	} else if unix.Statfs("/sys/fs/cgroup", &tree) != nil || tree.Type != unix.CGROUP2_SUPER_MAGIC {
		return errors.New("a unit needs cgroups of version 2. Boot with systemd.unified_cgroup_hierarchy=1")
	}
	if err := cmp.Or(unix.Access("/sys/fs/cgroup", unix.W_OK), unix.Access(UnitsDir, unix.W_OK)); err != nil {
		return fmt.Errorf("a unit needs to write to /sys/fs/cgroup and %s: %w. Remove ProtectSystem and ProtectControlGroups from the node's service", UnitsDir, err)
	}
	return nil
}
