package singleton_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/manager/singleton"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/scope"
)

const (
	lease    = 8 * time.Second // outlasts the pauses of a busy machine
	patience = 90 * time.Second
)

var options = singleton.Options{Lease: lease}

func TestMain(m *testing.M) {
	if url := os.Getenv("SINGLETON_TEST_URL"); url != "" {
		log.Fatal(runChild(url, os.Args[1] == "hangs"))
	}
	m.Run()
}

// runChild is the program whose process the tests put at risk.
func runChild(url string, hangs bool) error {
	nc, err := nats.Connect(url, nats.MaxReconnects(-1), nats.ReconnectWait(50*time.Millisecond), nats.Timeout(patience))
	if err != nil {
		return err
	}
	return options.Run(context.Background(), nc, "solo", func(ctx context.Context, epoch uint64) error {
		fmt.Println("epoch", epoch)
		<-ctx.Done()
		fmt.Println(context.Cause(ctx))
		if hangs {
			select {}
		}
		return ctx.Err()
	})
}

func limited(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

type child struct {
	*exec.Cmd
	t   *testing.T
	out *bufio.Reader
}

// startChild returns when the child's function runs.
func startChild(t *testing.T, s *server.Server, mode string, cloneFlags uintptr) *child {
	cmd := exec.CommandContext(limited(t), os.Args[0], mode)
	cmd.Env = append(os.Environ(), "SINGLETON_TEST_URL="+s.ClientURL())
	var said strings.Builder
	cmd.Stderr = &said
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: cloneFlags}
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil && cloneFlags != 0 {
		t.Skip("SKIPPED: can't make a PID namespace: ", err)
	} else if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Wait()
		// This signal is how the kernel's timer ends a process 1. Go then prints its goroutines, which would pass for a panic.
		beforeTheEnd, _, _ := strings.Cut(said.String(), "SIGSTKFLT")
		t.Log(beforeTheEnd)
	})
	c := &child{cmd, t, bufio.NewReader(out)}
	c.prints("epoch 1")
	return c
}

func (c *child) prints(want string) {
	c.t.Helper()
	if line, err := c.out.ReadString('\n'); line != want+"\n" {
		c.t.Fatalf("the child has printed %q (%v), want %q", line, err, want)
	}
}

// isIn reports whether the process has a state, such as Z for one that has ended. Nobody has waited for it yet.
func (c *child) isIn(state string) bool {
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", c.Process.Pid))
	return strings.Contains(string(stat), ") "+state+" ")
}

func TestProcessIsGoneBeforeAStandbyStarts(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		cloneFlags uintptr
		frozen     bool // otherwise the child is cut off from NATS
		end        string
	}{
		"hanging":       {0, false, "exit status 1|signal: killed"}, // the kernel is first if the machine is busy
		"frozen":        {0, true, "signal: killed"},
		"hanging PID 1": {syscall.CLONE_NEWPID, false, "exit status 1|exit status 2"},
		"frozen PID 1":  {syscall.CLONE_NEWPID, true, "exit status 2"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := &server.Options{JetStream: true}
			s := natstest.Start(t, o)
			owner := startChild(t, s, "hangs", c.cloneFlags)
			if c.frozen {
				_ = owner.Process.Signal(syscall.SIGSTOP)
			} else {
				s.Shutdown()
				o.Port = port.Free(t, 1)[0]
				s = natstest.Start(t, o)
			}
			err := options.Run(limited(t), natstest.Connect(t, s.ClientURL()), "solo", func(_ context.Context, epoch uint64) error {
				endsAtThaw := c.cloneFlags != 0 && owner.isIn("T") // no signal of its own ends a frozen process 1
				if !owner.isIn("Z") && !endsAtThaw {
					promise.Broken(t, "epoch %d starts beside the old process", epoch)
				}
				if epoch != 2 {
					return fmt.Errorf("epoch %d starts", epoch)
				}
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
			if c.frozen {
				_ = owner.Process.Signal(syscall.SIGCONT)
			} else {
				owner.prints(singleton.ErrLost.Error())
			}
			if end := fmt.Sprint(owner.Wait()); !slices.Contains(strings.Split(c.end, "|"), end) {
				t.Errorf("the child has ended with %q, want %q", end, c.end)
			}
		})
	}
}

func TestStandsByAgainAfterALoss(t *testing.T) {
	t.Parallel()
	o := &server.Options{JetStream: true}
	s := natstest.Start(t, o)
	owner := startChild(t, s, "returns", 0)
	s.Shutdown()
	owner.prints(singleton.ErrLost.Error())
	time.Sleep(lease / 2) // the old deadline must pass without a kill
	natstest.Start(t, o)
	owner.prints("epoch 2")
}

func TestOnLateKeepsTheProcessAlive(t *testing.T) {
	scope.Slow(t)
	t.Parallel()
	o := &server.Options{JetStream: true}
	s := natstest.Start(t, o)
	late := make(chan struct{})
	keepsAlive := singleton.Options{Lease: lease, OnLate: func(string) { close(late) }}
	calls := make(chan uint64, 2)
	ctx := limited(t)
	result := make(chan error, 1)
	nc := natstest.Connect(t, s.ClientURL())
	go func() {
		result <- keepsAlive.Run(ctx, nc, "solo", func(_ context.Context, epoch uint64) error {
			calls <- epoch
			<-late
			return io.EOF
		})
	}()
	first := <-calls
	natstest.Stop(s)
	<-late
	natstest.Start(t, o)
	if err := <-result; err != io.EOF || len(calls) != 1 || <-calls <= first {
		t.Errorf("Run has returned %v, want the result of a second call with a higher epoch", err)
	}
}

func TestRunReturns(t *testing.T) {
	t.Parallel()
	nc := natstest.Connect(t, natstest.Start(t, &server.Options{JetStream: true}).ClientURL())
	never := func(context.Context, uint64) error { return errors.New("the function of a standby was called") }

	ctx, cancel := context.WithCancel(limited(t))
	err := options.Run(ctx, nc, "solo", func(ctx context.Context, _ uint64) error {
		// The owner keeps its lease after the end of its context, until the function has returned.
		cancel()
		<-ctx.Done()
		standby, stop := context.WithTimeoutCause(t.Context(), lease+lease/4, io.ErrNoProgress)
		defer stop()
		if err := options.Run(standby, nc, "solo", never); err != io.ErrNoProgress {
			t.Errorf("the standby has returned %v, want the cause of its context", err)
		}
		return io.EOF
	})
	if err != io.EOF {
		t.Errorf("Run has returned %v, want the result of the function", err)
	}

	nc.Close()
	for want, err := range map[string]error{
		"connection closed": options.Run(limited(t), nc, "solo", never),
		"lease must be":     singleton.Options{Lease: time.Millisecond}.Run(limited(t), nc, "solo", never),
		"name":              singleton.Run(limited(t), nc, "", never),
	} {
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("Run has returned %v, want an error with %q", err, want)
		}
	}
}

func TestDoesNotLinkTheNATSServer(t *testing.T) {
	t.Parallel()
	out, err := exec.Command("go", "list", "-deps", ".").CombinedOutput()
	if deps := string(out); err != nil || !strings.Contains(deps, "nats-io/nats.go") || strings.Contains(deps, "nats-server") {
		t.Errorf("go list -deps: %v\n%s", err, out)
	}
}

func TestRunLeavesASilentServer(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	go func() { // the server greets, answers the first ping, and then freezes
		if conn, err := silent.Accept(); err == nil {
			defer conn.Close()
			_, _ = io.WriteString(conn, `INFO {"version":"2.15.0","headers":true,"max_payload":1048576,"proto":1}`+"\r\n")
			_, _ = conn.Read(make([]byte, 4096))
			_, _ = io.WriteString(conn, "PONG\r\n")
			_, _ = io.Copy(io.Discard, conn)
		}
	}()
	s := natstest.Start(t, &server.Options{JetStream: true})
	nc, err := nats.Connect(silent.Addr().String()+","+s.ClientURL(), nats.DontRandomize(), nats.Timeout(patience))
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	if err := options.Run(limited(t), nc, "solo", func(context.Context, uint64) error { return nil }); err != nil || nc.Stats().Reconnects == 0 {
		t.Errorf("Run has returned %v after %d reconnects", err, nc.Stats().Reconnects)
	}
}
