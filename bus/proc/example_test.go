package proc_test

import (
	"context"
	"fmt"
	"log"
	"slices"
	"strings"

	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/policy/node"
)

// A process sends a message to itself.
func ExampleSystem_Go() {
	n1, _, stop := twoNodes()
	defer stop()
	done := make(chan struct{})
	_, err := n1.Go(func(ctx context.Context, self *proc.Self) error {
		defer close(done)
		check(self.Send(ctx, self.PID(), "hello"))
		m, err := self.Receive(ctx)
		if msg, ok := m.(proc.Msg); ok {
			fmt.Println(proc.As[string](msg.Payload))
		}
		return err
	})
	check(err)
	<-done
	// Output: hello <nil>
}

func ExampleSelf_Send() {
	n1, n2, stop := twoNodes()
	defer stop()
	inProcess(n2, func(ctx context.Context, receiver *proc.Self) {
		check(receiver.Register("printer"))
		inProcess(n1, func(ctx context.Context, sender *proc.Self) {
			check(sender.Send(ctx, proc.Name{Name: "printer", Node: "n2@here"}, []int{1, 2}))
		})
		msg := receive(ctx, receiver).(proc.Msg)
		numbers, _ := proc.As[[]int](msg.Payload)
		fmt.Println(numbers, "from", msg.From.Node)
	})
	// Output: [1 2] from n1@here
}

func ExampleSelf_ReceiveIf() {
	n1, _, stop := twoNodes()
	defer stop()
	inProcess(n1, func(ctx context.Context, self *proc.Self) {
		check(self.Send(ctx, self.PID(), "from a process"))
		check(n1.Send(ctx, self.PID(), "from nobody"))
		m, err := self.ReceiveIf(ctx, func(m proc.Message) bool { msg, ok := m.(proc.Msg); return ok && msg.From.IsZero() })
		check(err)
		fmt.Println(proc.As[string](m.(proc.Msg).Payload))
	})
	// Output: from nobody <nil>
}

func ExampleCall() {
	n1, n2, stop := twoNodes()
	defer stop()
	counter, err := n2.Go(func(ctx context.Context, self *proc.Self) error {
		for sum := 0; ; {
			m, err := self.Receive(ctx)
			if err != nil {
				return err
			}
			if request, ok := m.(*proc.Request); ok {
				n, _ := proc.As[int](request.Payload)
				sum += n
				request.Reply(sum)
			}
		}
	})
	check(err)
	fmt.Println(proc.Call[int](context.Background(), n1, counter, 2))
	fmt.Println(proc.Call[int](context.Background(), n1, counter, 3))
	// Output:
	// 2 <nil>
	// 5 <nil>
}

// In a node, Options.Functions of package manager does the work of Handle.
func ExampleApply() {
	n1, n2, stop := twoNodes()
	defer stop()
	check(n2.Handle("upper", proc.Function(func(_ context.Context, _ *proc.Self, text string) (string, error) {
		return strings.ToUpper(text), nil
	}), proc.Mailbox{}))
	fmt.Println(proc.Apply[string](context.Background(), n1, "n2@here", "upper", "hello"))
	// Output: HELLO <nil>
}

func ExampleSelf_Spawn() {
	n1, n2, stop := twoNodes()
	defer stop()
	check(n2.Handle("greet", proc.Function(func(ctx context.Context, self *proc.Self, parent proc.PID) (any, error) {
		return nil, self.Send(ctx, parent, "hello from "+self.PID().Node)
	}), proc.Mailbox{}))
	inProcess(n1, func(ctx context.Context, self *proc.Self) {
		_, err := self.Spawn(ctx, "n2@here", "greet", self.PID(), proc.Linked())
		check(err)
		fmt.Println(proc.As[string](receive(ctx, self).(proc.Msg).Payload))
	})
	// Output: hello from n2@here <nil>
}

func ExampleSelf_Monitor() {
	n1, n2, stop := twoNodes()
	defer stop()
	worker, err := n2.Go(sleep)
	check(err)
	inProcess(n1, func(ctx context.Context, self *proc.Self) {
		self.Monitor(ctx, worker)
		check(self.Exit(ctx, worker, proc.Kill))
		fmt.Println(receive(ctx, self).(proc.Down).Reason)
	})
	// Output: killed
}

func ExampleSelf_Link() {
	n1, n2, stop := twoNodes()
	defer stop()
	worker, err := n2.Go(sleep)
	check(err)
	inProcess(n1, func(ctx context.Context, self *proc.Self) {
		self.TrapExit(true) // otherwise the signal would end this process too
		self.Link(ctx, worker)
		n1.Disconnect("n2@here")
		fmt.Println(receive(ctx, self).(proc.ExitSignal).Reason)
	})
	// Output: noconnection
}

func ExampleSelf_Join() {
	n1, _, stop := twoNodes()
	defer stop()
	inProcess(n1, func(ctx context.Context, self *proc.Self) {
		check(self.Join("listeners"))
		for _, member := range n1.Members("listeners") {
			check(n1.Send(ctx, member, "news"))
		}
		fmt.Println(proc.As[string](receive(ctx, self).(proc.Msg).Payload))
	})
	// Output: news <nil>
}

// An app needs no call of Scope: its Start.Processes is a scope.
func ExampleSystem_Scope() {
	n1, n2, stop := twoNodes()
	defer stop()
	check(n2.Handle("work", proc.Server(func(ctx context.Context, self *proc.Self) error {
		<-ctx.Done()
		fmt.Println("the worker on", self.PID().Node, "ends")
		return nil
	}), proc.Mailbox{}))
	ctx, end := context.WithCancel(context.Background())
	scoped, wait := n1.Scope(ctx)
	_, err := scoped.Spawn(ctx, "n2@here", "work", nil)
	check(err)
	end()
	wait(context.Background())
	// Output: the worker on n2@here ends
}

// twoNodes connects two Systems in memory. A real program gets its System from package manager.
func twoNodes() (n1, n2 *proc.System, stop func()) {
	ctx, stop := context.WithCancel(context.Background())
	net := network{"n1@here": make(chan []byte, 1000), "n2@here": make(chan []byte, 1000)}
	start := func(name node.Name) *proc.System {
		s, err := proc.New(proc.Options{Node: name, RunID: "1", Transport: net})
		check(err)
		go s.Run(ctx)
		go func() {
			for ctx.Err() == nil {
				select {
				case frame := <-net[name]:
					s.Receive(frame)
				case <-ctx.Done():
				}
			}
		}()
		return s
	}
	return start("n1@here"), start("n2@here"), stop
}

type network map[node.Name]chan []byte

func (n network) Send(to node.Name, frame []byte) error       { n[to] <- slices.Clone(frame); return nil }
func (n network) Absent(_ context.Context, to node.Name) bool { return n[to] == nil }
func (network) MaxFrame() int                                 { return 1 << 20 }

// inProcess runs f as a process, and waits for it.
func inProcess(s *proc.System, f func(context.Context, *proc.Self)) {
	done := make(chan struct{})
	_, err := s.Go(func(ctx context.Context, self *proc.Self) error { defer close(done); f(ctx, self); return nil })
	check(err)
	<-done
}

func sleep(ctx context.Context, _ *proc.Self) error { <-ctx.Done(); return nil }

func receive(ctx context.Context, self *proc.Self) proc.Message {
	m, err := self.Receive(ctx)
	check(err)
	return m
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
