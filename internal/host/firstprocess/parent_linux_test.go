package firstprocess

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"
)

func TestMain(m *testing.M) {
	if os.Getenv("FIRST_PROCESS_TEST") == "" {
		m.Run()
		return
	}
	if os.Getenv("HANGS") != "" {
		arrivalMax = 100 * time.Millisecond
		if os.Getpid() != 1 {
			time.Sleep(time.Hour)
		}
	}
	Main()
	signals := make(chan os.Signal, 10)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGUSR1, syscall.SIGTERM)
	fmt.Printf("parent %d, %q, %v\n", os.Getppid(), os.Args[1:], Check())
	go func() { _, _ = io.Copy(os.Stdout, os.Stdin) }()
	for s := range signals {
		if s == syscall.SIGTERM {
			os.Exit(7)
		}
		fmt.Println("got", s)
	}
}

type program struct {
	*exec.Cmd
	t   *testing.T
	out *bufio.Scanner
}

// inContainer returns this test program as process 1.
func inContainer(t *testing.T, wrapper ...string) *program {
	probe := exec.Command("true")
	probe.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS}
	if err := probe.Run(); err != nil {
		t.Skip("SKIPPED: a PID namespace needs root: ", err)
	}
	args := append(wrapper, os.Args[0], "a b", "")
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Env, cmd.SysProcAttr = append(os.Environ(), "FIRST_PROCESS_TEST=1"), probe.SysProcAttr
	return &program{Cmd: cmd, t: t}
}

func (p *program) start() {
	out, _ := p.StdoutPipe()
	if err := p.Start(); err != nil {
		p.t.Fatal(err)
	}
	p.read(out)
}

func (p *program) read(out io.Reader) {
	p.out = bufio.NewScanner(out)
	limit := time.AfterFunc(time.Minute, func() { _ = p.Process.Kill() })
	p.t.Cleanup(func() { limit.Stop(); _ = p.Wait() })
}

func (p *program) prints(want string) {
	p.t.Helper()
	if !p.out.Scan() || !strings.Contains(p.out.Text(), want) {
		p.t.Fatalf("got %q, want %q", p.out.Text(), want)
	}
}

func (p *program) exits(want int) {
	p.t.Helper()
	if err := p.Wait(); p.ProcessState.ExitCode() != want {
		p.t.Errorf("got %v, want the exit code %d", err, want)
	}
}

const asChild = `parent 1, ["a b" ""], <nil>`

func TestChildGetsArgumentsInputAndSignals(t *testing.T) {
	p := inContainer(t)
	in, _ := p.StdinPipe()
	p.start()
	p.prints(asChild)
	fmt.Fprintln(in, "input")
	p.prints("input")
	_ = p.Process.Signal(syscall.SIGUSR1)
	p.prints("got user defined signal 1")
	_ = p.Process.Signal(syscall.SIGTERM)
	p.exits(7)
}

func TestSignalThatEndsTheChildIsInTheExitCode(t *testing.T) {
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP) // under nohup, the program would inherit that the signal is ignored
	defer signal.Stop(hangups)
	p := inContainer(t)
	p.start()
	p.prints(asChild)
	_ = p.Process.Signal(syscall.SIGHUP)
	p.exits(128 + int(syscall.SIGHUP))
}

func TestChildGetsTheTerminal(t *testing.T) {
	p := inContainer(t, "sh", "-c", `stty -echo noflsh && exec "$0" "$@"`)
	terminal, err := pty.Start(p.Cmd)
	if err != nil {
		t.Fatal(err)
	}
	defer terminal.Close()
	p.read(terminal)
	p.prints(asChild)
	fmt.Fprint(terminal, "\x03")
	p.prints("got interrupt")
	fmt.Fprintln(terminal, "\x1aafter Ctrl-Z")
	p.prints("after Ctrl-Z")
}

func TestProcess1ExplainsAChildThatHangsBeforeMain(t *testing.T) {
	p := inContainer(t, "sh", "-c", `HANGS=1 exec "$0" "$@" 2>&1`)
	p.start()
	p.prints("that copy has not reached main")
}

func TestProcess1GoesOnIfItCannotStartAChild(t *testing.T) {
	p := inContainer(t, "sh", "-c", `mount -t tmpfs none /proc && exec "$0" "$@"`)
	p.start()
	p.prints(`parent 0, ["a b" ""], <nil>`)
	_ = p.Process.Signal(syscall.SIGTERM)
	p.exits(7)
}
