package systemd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"time"

	wire "github.com/godbus/dbus/v5"
	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/manager/local/samehost"
)

// ErrSilent means that systemd has not answered in time.
var ErrSilent = errors.New("systemd does not answer. Run: systemctl status")

// Conn asks systemd about one unit. Only one goroutine may use it.
type Conn struct {
	*talk
	Ctx  context.Context
	Name string
}

// talk is one attempt of With.
type talk struct {
	via    *exchange
	line   *line // nil until the next call
	broken bool  // a call has got no answer, so all later ones fail
}

// linger keeps the connection for the next question. A new one costs systemd over a millisecond.
const linger = 10 * time.Millisecond

// With calls do(), and starts over if the connection breaks, as in "systemctl daemon-reexec".
//
// WorkMax begins only with a stand-in's turn. Otherwise a long line would look like a hang, and the app would move to another node.
func With(ctx context.Context, name string, limit time.Duration, do func(Conn) error) error {
	t := &talk{via: private}
	if t.via.takesTurns && limit == WorkMax {
		t.line = t.via.pickUp()
		async.Receive(ctx, t.line.inTurn)
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for ; ctx.Err() == nil; async.Sleep(ctx, 50*time.Millisecond) {
		err := do(Conn{t, ctx, name})
		if t.broken {
			t.putDown()
		} else {
			time.AfterFunc(linger, t.putDown)
		}
		if !t.broken && (err == nil || ctx.Err() == nil) {
			return err
		}
		t = &talk{via: private}
	}
	t.putDown() // ctx may have ended before the first attempt
	return ErrSilent
}

func (t *talk) putDown() {
	if t.line != nil {
		t.via.putDown(t.line)
		t.line = nil
	}
}

func (c Conn) call(path wire.ObjectPath, method string, args ...any) *wire.Call {
	if c.line == nil && !c.broken {
		c.line = c.via.pickUp()
	}
	if c.broken || !async.Receive(c.Ctx, c.line.dialed) || c.line.err != nil {
		c.broken = true
		return &wire.Call{Err: ErrSilent}
	}
	call := c.line.bus.Object(busName, path).CallWithContext(c.Ctx, method, 0, args...)
	_, unsent := errors.AsType[*net.OpError](call.Err)
	c.broken = call.Err != nil && (unsent || errors.Is(call.Err, wire.ErrClosed) || c.Ctx.Err() != nil || c.line.isBroken())
	return call
}

// Other returns the same connection for another unit.
func (c Conn) Other(name string) Conn { return Conn{c.talk, c.Ctx, name} }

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

// Await glances at the unit until done() is true or fails. Signals would be quicker, but get lost with a connection.
func (c Conn) Await(done func(Glance) (bool, error)) error {
	return c.await(done, func(time.Duration) {})
}

// AwaitBegin waits while the start of an app's unit waits for other units. The kernel tells when that start begins. So the
// pauses can grow longer, and delay only the news of a start that fails before its first process.
func (c Conn) AwaitBegin() error {
	unit := samehost.Unit(c.Name)
	hasBegun := func(g Glance) (bool, error) { return g.Job == 0 || g.Active != "inactive", nil }
	return c.await(hasBegun, func(limit time.Duration) {
		ctx, cancel := context.WithTimeout(c.Ctx, min(limit, sleepMax))
		defer cancel()
		awaitCgroup(ctx, unit.Cgroup(), unit.Gone)
	})
}

// await pauses for a tenth of the time that it has waited, up to half a second. Beyond that, sleepLonger() may use the whole tenth.
func (c Conn) await(done func(Glance) (bool, error), sleepLonger func(limit time.Duration)) error {
	const shortPause = 10 * time.Millisecond
	for begin := time.Now(); ; {
		g, err := c.Glance()
		if err != nil {
			return err
		}
		if is, err := done(g); is || err != nil {
			return err
		}
		tenth := shortPause/2 + time.Since(begin)/10
		pause := min(tenth, 5*Tick)
		next := time.Now().Add(pause)
		if pause > shortPause {
			c.putDown()
		}
		if tenth > pause {
			sleepLonger(tenth)
		}
		async.Sleep(c.Ctx, time.Until(next))
	}
}

// Settle waits until the unit has no job, and reports whether it is active then.
func (c Conn) Settle() (active bool, _ error) {
	err := c.Await(func(g Glance) (bool, error) {
		active = g.Active == "active"
		return g.Job == 0, nil
	})
	return active && err == nil, err
}

// Dismiss stops an auxiliary unit or a slice, and waits for that.
func (c Conn) Dismiss() error {
	err := c.Stop(Replace)
	if err == nil {
		_, err = c.Settle()
	}
	return err
}

// CheckMachine returns why no unit can be an app here.
func CheckMachine() error {
	if _, err := os.Stat("/run/systemd/system"); err != nil {
		return errNoSystemd
	} else if os.Geteuid() != 0 {
		return errors.New("only root can manage a unit. Run the node as root, as the packaged service does")
	} else if _, err := os.Stat(Flock); err != nil {
		return errors.New(Flock + " is missing. Install util-linux")
	} else if !cgroup.Root.IsVersion2() {
		return errors.New("a unit needs cgroups of version 2. Boot with systemd.unified_cgroup_hierarchy=1")
	}
	if err := cmp.Or(unix.Access(string(cgroup.Root), unix.W_OK), unix.Access(UnitsDir, unix.W_OK)); err != nil {
		return fmt.Errorf("a unit needs to write to %s and %s: %w. Remove ProtectSystem and ProtectControlGroups from the node's service", cgroup.Root, UnitsDir, err)
	}
	return nil
}
