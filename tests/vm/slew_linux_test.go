package vm

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"golang.org/x/sys/unix"

	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/manager/singleton"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

func TestNoTimeServiceCausesASecondCopy(t *testing.T) {
	console := boot(t, "regent cookie init && vm.test -test.v -test.run TestSlewInGuest", "vm")
	if !strings.Contains(console, succeeded) || !strings.Contains(console, "--- PASS: TestSlewInGuest") {
		t.Error("the script has failed")
	}
}

// The owner reaches NATS through an address of its own, so that the test can cut it off.
const ownersAddress = "10.0.0.1"

// contender is one way to run a single copy. Each copy writes its PID into the file $ROLE.
type contender struct{ name, command, ownersKey string }

var contenders = []contender{
	{"run", "regent run job --server $SERVER -- sh job", "singleton.job"},
	{"node", "regent node --sname $ROLE --server $SERVER --config c.yaml --start job --log-level warn", "node.owner=40vm"},
	{"function", "vm.test -test.run TestFunctionInGuest", "singleton.job"},
}

// Owner and standby share the clock of the guest. So the test compares each of them with the true end of the lease,
// at which a machine without a slew would act.
func TestSlewInGuest(t *testing.T) {
	onlyInGuest(t)
	for _, s := range []slewCase{
		{"chrony, slow", chrony("100"), 0.917, false},
		{"chrony, fast", chrony("-100"), 1.083, false},
		{"chrony, slow, frozen", chrony("100"), 0.917, true},
		{"slowest, frozen", slowest, 0.78, true},
	} {
		for _, c := range contenders {
			t.Run(s.name+", "+c.name, func(t *testing.T) { s.check(t, c) })
		}
	}
}

type slewCase struct {
	name   string
	begin  func(*testing.T)
	speed  float64 // of the slewed clock
	frozen bool    // the owner and its warden are stopped before the slew begins
}

func (s slewCase) check(t *testing.T, c contender) {
	t.Chdir(t.TempDir())
	sh(t, `echo 'echo $$ >$ROLE; exec sleep 1000' >job
echo '{distributed: [{app: job, nodes: [owner@vm, standby@vm]}], apps: {job: {command: [sh, job]}}}' >c.yaml
ip addr add `+ownersAddress+"/32 dev lo")
	natstest.Start(t, &server.Options{Host: "0.0.0.0", Port: server.DEFAULT_PORT, JetStream: true})
	var renewed atomic.Int64
	_, err := natstest.Connect(t, nats.DefaultURL).Subscribe("regent.default.kv."+c.ownersKey, func(*nats.Msg) { renewed.Store(int64(trueTime())) })
	rig.Check(t, err)

	owner := c.start(t, "owner", ownersAddress)
	wait.For(t, "the first copy", func() bool { return runs("owner") })
	c.start(t, "standby", "127.0.0.1")
	ready := trueTime() + 5*time.Second
	wait.For(t, "a renewal", func() bool { return time.Duration(renewed.Load()) > ready })
	time.Sleep(100 * time.Millisecond) // for the acknowledgement
	sh(t, "ip addr del "+ownersAddress+"/32 dev lo")
	if s.frozen {
		sh(t, fmt.Sprintf("kill -STOP %d; for pid in $(cat /proc/%[1]d/task/*/children); do [ $pid = $(cat owner) ] || kill -STOP $pid; done", owner))
	}
	last := time.Duration(renewed.Load())
	t.Cleanup(func() {
		adjust(t, unix.Timex{Modes: unix.ADJ_TICK | unix.ADJ_FREQUENCY | unix.ADJ_OFFSET, Tick: 10000})
	})
	s.begin(t)
	slewedFrom, from := time.Now(), trueTime()

	wait.For(t, "the end or the freeze of the first copy", func() bool { return !runs("owner") })
	ended := trueTime() - last
	wait.For(t, "the second copy", func() bool { return runs("standby") })
	began := trueTime() - last
	speed := float64(time.Since(slewedFrom)) / float64(trueTime()-from)
	t.Logf("speed %.3f: the first copy ended after %v, the second began after %v", speed, ended, began)
	const lease = policy.ExternalTTL
	proved := s.frozen && c.name == "node" // the standby sees that the owner's processes are gone
	switch {
	case speed < s.speed-0.015 || speed > s.speed+0.015:
		t.Errorf("want a speed of %.3f", s.speed)
	case runs("owner"):
		promise.Broken(t, "the first copy runs again")
	case ended > lease:
		t.Error("the first copy has outlived its lease")
	case began < lease-10*time.Millisecond && !proved:
		promise.Broken(t, "the second copy has begun before the end of the lease")
	case ended < lease*85/100 && !s.frozen:
		t.Error("the first copy was killed too early")
	}
}

func (c contender) start(t *testing.T, role, address string) (pid int) {
	return background(t, fmt.Sprintf("export ROLE=%s SERVER=nats://%s:4222 XDG_STATE_HOME=$PWD; exec %s", role, address, c.command))
}

// TestFunctionInGuest is the program of the contender "function". The function ignores the loss of its lease.
func TestFunctionInGuest(t *testing.T) {
	onlyInGuest(t)
	t.Fatal(singleton.Run(t.Context(), natstest.Connect(t, os.Getenv("SERVER")), "job", func(context.Context, uint64) error {
		_ = os.WriteFile(os.Getenv("ROLE"), []byte(strconv.Itoa(os.Getpid())), 0o600)
		select {}
	}))
}

// chrony makes a chronyd with default settings correct a date that is some seconds ahead.
func chrony(seconds string) func(*testing.T) {
	return func(t *testing.T) {
		sh(t, "rm -rf /root/chrony; mkdir -m 700 /root/chrony")
		background(t, `exec chronyd -n -u root "bindcmdaddress /root/chrony/c" "pidfile $PWD/chrony.pid" 'cmdport 0'`)
		wait.For(t, "chronyd", func() bool { return unix.Access("/root/chrony/c", unix.F_OK) == nil })
		sh(t, "chronyc -h /root/chrony/c 'doffset "+seconds+"'")
	}
}

// slowest combines the methods of all time services.
func slowest(t *testing.T) {
	done := make(chan struct{})
	t.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		for ; t.Context().Err() == nil; time.Sleep(200 * time.Millisecond) {
			adjust(t, unix.Timex{
				Modes:  unix.ADJ_TICK | unix.ADJ_FREQUENCY | unix.ADJ_STATUS | unix.ADJ_NANO | unix.ADJ_TIMECONST | unix.ADJ_OFFSET,
				Status: unix.STA_PLL, Tick: 9000, Freq: -1000 << 16, Offset: -1e9, // the kernel limits the last two
			})
		}
	}()
}

func adjust(t *testing.T, to unix.Timex) {
	if _, err := unix.Adjtimex(&to); err != nil {
		t.Error(err)
	}
}

// onlyInGuest protects the clock of the developer's machine.
func onlyInGuest(t *testing.T) {
	if line, _ := os.ReadFile("/proc/cmdline"); !strings.Contains(string(line), guestMark) {
		t.Skip("SKIPPED: run make vm")
	}
}

func trueTime() time.Duration {
	var ts unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC_RAW, &ts)
	return time.Duration(ts.Nano())
}

func runs(role string) bool {
	text, _ := os.ReadFile(role)
	pid, _ := strconv.Atoi(strings.TrimSpace(string(text)))
	p, err := samehost.Find(pid)
	return err == nil && !p.Gone() && !inFrozenCgroup(pid)
}

func inFrozenCgroup(pid int) bool {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	_, own, _ := strings.Cut(string(text), "0::")
	events, _ := os.ReadFile("/sys/fs/cgroup" + strings.TrimSpace(own) + "/cgroup.events")
	return strings.Contains(string(events), "frozen 1")
}

func sh(t *testing.T, script string) {
	t.Helper()
	if out, err := exec.Command("sh", "-ec", script).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
}

// background runs a script until the test ends.
func background(t *testing.T, script string) (pid int) {
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", script)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stdout
	rig.Check(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	return cmd.Process.Pid
}
