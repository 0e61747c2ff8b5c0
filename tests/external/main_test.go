//go:build linux

package external

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"github.com/regent/regent/tests/leftover"
)

// regentPath and serverPath are the programs under test. They are built once.
var regentPath, serverPath string

// spawn starts processes from one OS thread that lives as long as the tests. The kernel sends a
// child its Pdeathsig as soon as the thread that started the child ends.
var spawn = make(chan func())

func TestMain(m *testing.M) {
	flag.Parse()
	// The tests mostly wait, so many can run in parallel.
	if err := flag.Set("test.parallel", "6"); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	go func() {
		runtime.LockOSThread()
		for start := range spawn {
			start()
		}
	}()
	os.Exit(run(m))
}

func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "regent-external-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer func() { _ = os.RemoveAll(dir) }()
	regentPath, serverPath = filepath.Join(dir, "regent"), filepath.Join(dir, "nats-server")
	for path, pkg := range map[string]string{
		regentPath: "github.com/regent/regent/cmd/regent",
		serverPath: "github.com/nats-io/nats-server/v2",
	} {
		if out, err := exec.Command("go", "build", "-buildvcs=false", "-o", path, pkg).CombinedOutput(); err != nil {
			fmt.Fprintf(os.Stderr, "build %s: %v\n%s", pkg, err, out)
			return 1
		}
	}
	return m.Run()
}

// process is one process of a test. The end of the test kills it.
type process struct {
	*exec.Cmd
	done chan struct{} // closed when the process has exited
}

func start(t *testing.T, cmd *exec.Cmd) *process {
	t.Helper()
	leftover.RemoveAfter(t)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	started := make(chan error)
	spawn <- func() { started <- cmd.Start() }
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	p := &process{cmd, make(chan struct{})}
	go func() {
		_ = cmd.Wait() // ProcessState has the result
		close(p.done)
	}()
	t.Cleanup(p.kill)
	return p
}

func (p *process) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// kill sends SIGKILL and waits for the end.
func (p *process) kill() {
	_ = p.Process.Signal(syscall.SIGKILL) // fails if the process has already exited
	<-p.done
}

// terminate sends SIGTERM and returns the exit code.
func (p *process) terminate() int {
	_ = p.Process.Signal(syscall.SIGTERM)
	<-p.done
	return p.ProcessState.ExitCode()
}
