package run

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"github.com/creack/pty"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/testcookie"
	"github.com/regent/regent/tests/kit/wait"
)

func TestOutputAndExitCode(t *testing.T) {
	w := newWorld(t)
	noise := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	w.write("noise", string(noise))
	w.write("no-interpreter", "#!/no/such/shell\n")
	w.write("no-header", "echo hello\n")
	w.must("touch not-executable")
	w.Env = append(w.Env, "REGENT_COOKIE="+testcookie.Of("run"), "REGENT_EPOCH=0", "BYTES=\xfe\xff")
	for _, c := range []struct {
		args, stdout string
		code         int
		stderr       string
	}{
		{`-- cat <noise`, string(noise), 0, ""},
		{`-- sh -c 'echo $REGENT_EPOCH $REGENT_START_TYPE $REGENT_CLUSTER; [ $REGENT_APP = $NAME ]'`, "2 normal default\n", 0, "^$"},
		{`-- sh -c 'env | grep ^REGENT_ | cut -d= -f1 | sort | xargs'`,
			"REGENT_APP REGENT_CLUSTER REGENT_EPOCH REGENT_NODE REGENT_SESSION REGENT_START_FROM REGENT_START_TYPE\n", 0, "^$"},
		{"-- printf %s, '\xff\xc3' '' 'a b' --once \"$BYTES\"", "\xff\xc3,,a b,--once,\xfe\xff,", 0, "^$"},
		{`-- printenv BYTES`, "\xfe\xff\n", 0, "^$"},
		{`-- sh -c 'echo three >&3; echo seven >&7' 3>&1 7>&1`, "three\nseven\n", 0, "^$"},
		{`-- ls /proc/self/fd`, w.must("ls /proc/self/fd").Stdout(), 0, "^$"},
		{`-- sh -c 'printf oops >&2; exit 3'`, "", 3, "^oops$"},
		{`-- sh -c 'exit 255'`, "", 255, "^$"},
		{`-- sh -c 'kill -9 $$'`, "", 128 + 9, "^$"},
		{`-- yes | head -1`, "y\n", 0, "^$"},
		{`-- no-such-command`, "", 127, "no-such-command: command not found"},
		{`-- 'echo hello'`, "", 127, "there is no shell"},
		{`-- ./no-interpreter`, "", 127, "Is its interpreter missing"},
		{`-- ./not-executable`, "", 126, "can't be executed: permission denied"},
		{`-- ./no-header`, "", 126, "must begin with a line such as #!/bin/sh"},
		{`-- /`, "", 126, "can't be executed"},
		{`true`, "", 125, "expected one NAME, then --"},
		{`--no-such-flag -- true`, "", 125, "no-such-flag"},
		{`--lease 10ms -- true`, "", 125, "the lease must be between"},
		{`--on-lost NOTHING -- true`, "", 125, "is not a signal"},
		{`--retry 1 -- true`, "", 125, "--retry needs --once"},
		{`--window 1s -- true`, "", 125, "--window needs"},
		{`--peers a,b -- true`, "", 125, "three or five"},
		{`--peers a,b,c --or-skip -- true`, "", 125, "--or-skip can't use --peers"},
		{`--context none -- true`, "", 125, "none"},
	} {
		p := w.start(w.run + c.args)
		if p.exits(c.code, c.stderr); p.Stdout() != c.stdout {
			t.Errorf("%s has printed %.200q, want %.200q", c.args, p.Stdout(), c.stdout)
		}
	}
}

func TestSignalsReachTheCommand(t *testing.T) {
	w := newWorld(t)
	owner, standby, _ := w.pair(`-- ./app 'for s in 1 2 3 10 12 14 15 28; do trap "echo $s" $s; done; mkfifo fifo' 'until read code <>fifo; do :; done; exit $code'`)
	var want strings.Builder
	for _, s := range []syscall.Signal{syscall.SIGHUP, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGALRM, syscall.SIGWINCH, syscall.SIGTERM} {
		wait.For(w.T, "the command waits", func() bool { return state(w.started(1).pid) == "S" })
		owner.Signal(s)
		fmt.Fprintln(&want, int(s))
		w.awaitText(owner.Stdout, "^"+want.String()+"$")
	}
	// The command has survived SIGTERM, so it keeps the lease.
	owner.says(fmt.Sprint("waiting for the command to end .* kill -9 ", owner.PID))
	w.keepsRunning(1)
	w.must("echo 7 >fifo")
	owner.exits(7, "")
	if i := w.started(2); w.ownerOf(i) != standby || i.startType != "normal" {
		t.Errorf("the second start is %v", i)
	}
}

func TestSignalsEndAStandby(t *testing.T) {
	w := newWorld(t)
	owner := w.start(w.run + "-- ./app")
	w.started(1)
	for _, s := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGQUIT, syscall.SIGHUP} {
		standby := w.start(w.run + "-- ./app").says("stands by")
		standby.Signal(syscall.SIGUSR1) // means nothing to a standby
		standby.Signal(s)
		standby.exits(128+int(s), `^[^\n]*stands by\n$`)
	}
	owner.Signal(syscall.SIGTERM)
	owner.exits(128+15, "")
	w.started(1)
	wait.For(w.T, "no process is left", func() bool { return len(w.living()) == 0 })
}

func TestNohup(t *testing.T) {
	w := newWorld(t)
	w.run = "nohup " + w.run
	owner, standby, first := w.pair("-- ./app")
	w.signal(syscall.SIGHUP, standby.PID, owner.PID, first.warden, first.pid)
	owner.Signal(syscall.SIGTERM)
	owner.exits(128+15, "")
	w.started(2)
}

// After SIGTERM, the children of a shell get time to clean up. A daemon gets no time, and no process outlives regent run.
func TestOtherProcessesOfTheCommandEnd(t *testing.T) {
	w := newWorld(t)
	w.must(w.run + `-- ./app 'setsid sleep 1000 & sleep 1000 &' exit`)
	w.must("flock -n lock true")
	w.write("child", "#!/bin/sh\ntrap 'sleep 0.2; echo clean; exit' TERM\necho ready\nwhile :; do sleep 0.1; done\n")
	p := w.start(w.run + `-- ./app 'setsid sleep 1000 & ./child &'`)
	w.awaitText(p.Stdout, "ready")
	p.Signal(syscall.SIGTERM)
	if p.exits(128+15, ""); p.Stdout() != "ready\nclean\n" {
		t.Errorf("the child has printed %q", p.Stdout())
	}
	w.must("flock -n lock true")
}

func TestTerminal(t *testing.T) {
	rig.Slow(t)
	w := newWorld(t)
	bash := exec.Command("bash", "--norc", "--noediting", "-i")
	bash.Dir, bash.Env = w.Dir, append(w.Env, "PS1=prompt$?:", "TERM=dumb", "HISTFILE=")
	terminal, err := pty.Start(bash)
	check(err)
	screen, err := os.Create(w.Dir + "/screen")
	check(err)
	go func() { _, _ = screen.ReadFrom(terminal); _, _, _ = screen.Close(), terminal.Close(), bash.Wait() }()
	defer func() {
		if t.Failed() {
			t.Log(w.read("screen"))
		}
	}()
	// press types keys, and waits for new output.
	press := func(keys, answer string) {
		t.Helper()
		seen := len(w.read("screen"))
		_, err := terminal.WriteString(keys)
		check(err)
		w.awaitText(func() string { return w.read("screen")[seen:] }, answer)
	}
	const ctrlC, ctrlD, ctrlZ = "\x03", "\x04", "\x1a"
	w.write("ask", "#!/bin/sh\necho ready\nexec sed -u s/^/got-/\n")
	w.awaitText(func() string { return w.read("screen") }, "prompt0:")

	press(w.run+"-- sh -c 'test -t 0 -a -t 1 -a -t 2 && stty -a </dev/tty'\n", "(?s)speed.*prompt0:")
	press(w.run+"-- ./ask\n", "ready")
	press("one\n", "got-one")
	press(ctrlZ, "(?s)Stopped.*prompt148:")
	press("fg\n", `\./ask`)
	press("two\n", "got-two")
	press(ctrlC, "prompt130:")

	// In a pipeline, the command gets the terminal only if it reads from it.
	press(w.run+"-- ./ask | cat\n", "ready")
	press("three\n", "got-three")
	press(ctrlD, "prompt0:")
	press(w.run+"-- ./app 'echo ready' | (read line; ./ask </dev/tty)\n", "ready\r")
	press("four\n", "got-four")
	w.started(1)
	press(ctrlC, "prompt130:")
	w.awaitEnd(w.started(1).pid)

	// In the background, a command that reads is stopped. A script gets the terminal back after the command.
	press("set -b; "+w.run+"-- ./ask &\n", "Stopped")
	press("fg\n", `\./ask`)
	press("five\n", "got-five")
	press(ctrlD, "prompt0:")
	press("sh -c '"+w.run+"-- true; ./ask'\n", "ready")
	press("six\n", "got-six")
	press(ctrlD, "prompt0:")

	// Ctrl-C ends the script too.
	for _, shell := range []string{"sh", "bash"} {
		press(shell+" -c '"+w.run+"-- ./ask; true'\n", "ready")
		press(ctrlC, "prompt130:")
	}

	// A signal that is only for regent run does not reach the script, and an exit code is no signal.
	press("sh -c '"+w.run+`-- sh -c "pid=\${REGENT_NODE%@*}; kill -INT \${pid#pid}; exec sleep 1000"; true'`+"\n", "prompt0:")
	press(w.run+"-- sh -c 'exit 130'; true\n", "prompt0:")

	// Ctrl-Z also stops a command that does not have the terminal.
	press(w.run+"-- ./app '' 'echo ready; exec sleep 1000' | cat\n", "ready\r")
	press(ctrlZ, "(?s)Stopped.*prompt148:")
	second := w.started(2)
	wait.For(w.T, "the command is stopped", func() bool { return state(second.pid) == "T" })
	press("fg\n", `\./app`)
	wait.For(w.T, "the command continues", func() bool { return state(second.pid) == "S" })
	press(ctrlC, "prompt130:")
	w.awaitEnd(second.pid)

	// A stopped command loses its lease, and runs again after fg.
	press(w.run+"-- ./app '' ./ask\n", "ready")
	press(ctrlZ, "(?s)Stopped.*prompt148:")
	third, seen := w.started(3), len(w.read("screen"))
	w.awaitEnd(third.pid)
	// The kernel kills a late warden, and that wakes the candidate. The command then starts before fg, and stops when it reads.
	w.awaitEnd(third.warden)
	var candidate int
	_, err = fmt.Sscanf(third.node, "pid%d@", &candidate)
	check(err)
	wait.For(w.T, "the candidate is stopped", func() bool { return state(candidate) == "T" })
	press("fg\n", `\./ask`)
	w.awaitText(func() string { return w.read("screen")[seen:] }, "(?s)stands by again.*ready")
	press("seven\n", "got-seven")

	// The end of the shell ends everything.
	w.signal(syscall.SIGHUP, bash.Process.Pid)
	wait.For(w.T, "no process is left", func() bool { return len(w.living()) == 0 })
}
