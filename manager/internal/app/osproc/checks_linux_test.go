package osproc

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/kit/wait"
)

func shellCheck(script string, timeout time.Duration) policy.Check {
	return policy.Check{Exec: []string{"/bin/sh", "-c", script}, Interval: 10 * time.Millisecond, Timeout: timeout, Retries: 1}
}

func awaitCondition(t *testing.T, i *run.Instance, text string) (c policy.Condition) {
	t.Helper()
	for limit := time.After(time.Minute); !strings.Contains(c.Check, text); {
		select {
		case c = <-i.Conditions():
		case <-limit:
			t.Fatalf("the condition is %+v, want %q", c, text)
		}
	}
	return c
}

func TestExecCheckUsesTheAppsEnvDirAndUser(t *testing.T) {
	t.Parallel()
	r, want := newRig("sleep", "1000"), "a blue /usr"
	r.Command.Env, r.Command.Dir = map[string]string{"COLOR": "blue"}, "/usr"
	if os.Geteuid() == 0 {
		r.Command.User, want = "nobody", want+" nobody"
	}
	r.Command.Checks.Ready = shellCheck("echo $REGENT_APP $COLOR $(pwd) $(id -un 2>&1); exit 3", time.Minute)
	if c := awaitCondition(t, r.run(t), "exit status 3"); c.Check != "not ready: exit status 3" {
		t.Errorf("the condition is %q", c.Check)
	}
	r.awaitExcerpt(t, policy.ExcerptCheck, want)
}

// This test relies on TestMain to detect leaked processes.
func TestExecCheckIsBounded(t *testing.T) {
	t.Parallel()
	for _, script := range []string{"trap '' TERM; sleep 1000 & wait", "cat /dev/zero"} {
		r := newRig("sleep", "1000")
		r.Command.Checks = policy.Checks{Health: shellCheck(script, 300*time.Millisecond), StartTimeout: time.Millisecond}
		if e := r.run(t).Result(); e.Normal || !strings.Contains(e.Reason, "no answer within") || !r.groups.empty() {
			t.Errorf("%s: %+v", script, e)
		}
	}
}

func TestEndBeforeReadyIsAFailedStart(t *testing.T) {
	t.Parallel()
	r := shell("until [ -e checking ]; do sleep 0.01; done")
	r.Command.Dir = t.TempDir()
	r.Command.Checks.Ready = shellCheck("touch checking; sleep 1000", time.Hour)
	if e := r.run(t).Result(); e.Started || e.Err == nil || !r.groups.empty() {
		t.Errorf("%+v", e)
	}
}

func TestFullDiskDoesNotFailHealthChecks(t *testing.T) {
	t.Parallel()
	r := newRig("sleep", "1000")
	var groups atomic.Int32
	r.groups.onAdd = func(samehost.Group) error {
		if groups.Add(1) > 1 {
			return syscall.ENOSPC
		}
		return nil
	}
	r.Command.Checks = policy.Checks{Health: shellCheck("true", time.Minute), StartTimeout: time.Nanosecond}
	awaitCondition(t, r.run(t), "health unknown")
}

func TestNotifySocket(t *testing.T) {
	t.Parallel()
	r := shell("echo $NOTIFY_SOCKET $WATCHDOG_USEC; exec sleep 1000")
	r.Files = filepath.Join(t.TempDir(), strings.Repeat("long", 30))
	check := policy.Check{Notify: true, Interval: 20 * time.Millisecond, Timeout: 20 * time.Millisecond, Retries: 2}
	r.Command.Checks = policy.Checks{Health: check, StartTimeout: time.Hour}
	i := r.run(t)
	wait.For(t, "the app prints its variables", func() bool { return strings.HasSuffix(r.text(), " 20000\n") })
	path := strings.Fields(r.text())[0]
	conn, err := net.Dial("unixgram", path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	for _, message := range []string{"", "\x00\xff", "X=1\nSTATUS=a\x1b\u009b\xffb" + strings.Repeat("c", 50_000)} {
		_, _ = conn.Write([]byte(message))
	}
	if text := r.awaitExcerpt(t, policy.ExcerptStatus, "a ?bc"); len(text) > 210 {
		t.Errorf("a status of %d bytes", len(text))
	}
	_, _ = conn.Write([]byte("WATCHDOG=1")) // from now on, a missed message is a failed health check
	if e := i.Result(); e.Normal || !strings.Contains(e.Reason, "has not sent WATCHDOG=1") {
		t.Errorf("%+v", e)
	}
	if _, err := os.Stat(filepath.Dir(path)); err == nil {
		t.Error("the directory of the socket is left")
	}
}

// Control stands for a read that hangs in the kernel: see notifySocket.close.
func TestAppCanNotHangTheNotifySocket(t *testing.T) {
	t.Parallel()
	var open atomic.Int32
	hangs, resume := make(chan struct{}), make(chan struct{})
	defer close(resume)
	for range unclosedSocketsMax {
		n := newNotifySocket(&open)
		if err := n.open(t.TempDir(), identity{}, nil); err != nil {
			t.Fatal(err)
		}
		raw, _ := n.conn.SyscallConn()
		go func() { _ = raw.Control(func(uintptr) { hangs <- struct{}{}; <-resume }) }()
		<-hangs
		n.close()
	}
	if err := newNotifySocket(&open).open(t.TempDir(), identity{}, nil); !errors.Is(err, errSocketsHang) {
		t.Errorf("one more socket: %v", err)
	}
}

func TestSocketOfAKilledNodeIsRemoved(t *testing.T) {
	t.Parallel()
	n, files := newNotifySocket(new(atomic.Int32)), filepath.Join(t.TempDir(), strings.Repeat("long", 30))
	if err := n.open(files, identity{}, nil); err != nil {
		t.Fatal(err)
	}
	defer n.close()
	for _, booting := range []string{files + "2", files} {
		RemoveOldSockets(booting)
		if _, err := os.Stat(n.dir); (err != nil) != (booting == files) {
			t.Errorf("after the boot of %s: %v", booting, err)
		}
	}
}
