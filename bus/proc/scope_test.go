package proc

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/regent/regent/policy/node"
)

const linger = 5 * time.Second

// crew counts the running functions of its workers. A worker traps exits, and lingers before it returns.
type crew struct{ running atomic.Int32 }

func (c *crew) work(ctx context.Context, self *Self) error {
	c.running.Add(1)
	defer c.running.Add(-1)
	self.TrapExit(true)
	<-ctx.Done()
	time.Sleep(linger)
	return nil
}

// start starts three nodes. Their function "work" spawns itself along a list of nodes.
func (c *crew) start(f *fabric) (n1, n2 *System) {
	n1, n2 = f.start("n1@h"), f.start("n2@h")
	for _, s := range []*System{n1, n2, f.start("n3@h")} {
		_ = s.Handle("work", Function(func(ctx context.Context, self *Self, rest []node.Name) (any, error) {
			if len(rest) > 0 {
				_, _ = self.Spawn(ctx, rest[0], "work", rest[1:])
			}
			return nil, c.work(ctx, self)
		}), Mailbox{})
	}
	return n1, n2
}

func (c *crew) expect(t *testing.T, when string, want int32) {
	t.Helper()
	if synctest.Wait(); c.running.Load() != want {
		t.Errorf("%s, %d functions run, want %d", when, c.running.Load(), want)
	}
}

func TestScopeEndsAllThatItHasStarted(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fabric) {
		var inside, outside crew
		n1, n2 := inside.start(f)
		ctx, end := context.WithCancel(t.Context())
		scoped, wait := n1.Scope(ctx)
		sibling, _ := n1.Scope(t.Context())
		_, _ = n1.Go(outside.work)
		_, _ = sibling.Go(outside.work)

		pid, _ := scoped.Go(inside.work)
		inProcess(t, scoped, func(_ context.Context, self *Self) { _, _ = self.System().Go(inside.work) })
		_, _ = scoped.Spawn(ctx, "n1@h", "work", []node.Name{"n1@h", "n2@h", "n3@h", "n1@h"})
		go Apply[any](t.Context(), scoped, "n3@h", "work", nil)
		inside.expect(t, "at first", 8)

		inProcess(t, n2, func(ctx context.Context, self *Self) {
			self.Monitor(ctx, pid)
			synctest.Wait()
			end()
			if down := next[Down](t, ctx, self); down.Reason != Shutdown {
				t.Errorf("the reason is %q", down.Reason)
			}
		})
		wait(t.Context())
		if n := inside.running.Load(); n != 0 {
			t.Errorf("wait has returned while %d functions run", n)
		}
		outside.expect(t, "outside of the scope", 2)

		_, errGo := scoped.Go(inside.work)
		_, errSpawn := scoped.Spawn(t.Context(), "n2@h", "work", nil)
		for _, err := range []error{errGo, errSpawn} {
			if exit, ok := errors.AsType[*ExitError](err); !ok || exit.Reason != Shutdown {
				t.Errorf("a start after the end: %v", err)
			}
		}
		if _, err := Call[any](t.Context(), scoped, Name{inboxName, "n2@h"}, "read"); err != nil {
			t.Errorf("a call after the end: %v", err)
		}
		n2.locked(func() {
			for _, c := range append(n2.peers["n1@h"].conns(), n2.loopback) {
				if len(c.scopes)+len(c.spawnedFor) > 0 {
					t.Errorf("the connection to %s remembers a scope", c.peer.name)
				}
			}
		})
		f.kill("n1@h")
		time.Sleep(linger)
	})
}

func TestScopeEndsOnAnotherNodeWithTheConnection(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fabric) {
		var c crew
		n1, _ := c.start(f)
		scoped, _ := n1.Scope(t.Context())
		_, _ = scoped.Spawn(t.Context(), "n2@h", "work", []node.Name{"n3@h"})
		time.Sleep(2 * linger)
		c.expect(t, "with a connection", 2)
		f.cut("n1@h", "n2@h", true)
		time.Sleep(3 * linger)
		c.expect(t, "without a connection", 0)
	})
}

func TestLimitEndsOnlyTheWaitForOtherNodes(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fabric) {
		var here, there crew
		n1, _ := there.start(f)
		ctx, end := context.WithCancel(t.Context())
		scoped, wait := n1.Scope(ctx)
		_, _ = scoped.Go(here.work)
		_, _ = scoped.Spawn(ctx, "n2@h", "work", nil)
		end()
		wait(ctx)
		here.expect(t, "here", 0)
		there.expect(t, "there", 1)
		time.Sleep(2 * linger)
		there.expect(t, "later", 0)
	})
}

func TestNoSpawnEscapesAScopeThatEnds(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fabric) {
		var c crew
		n1, _ := c.start(f)
		for range 20 {
			ctx, end := context.WithCancel(t.Context())
			scoped, wait := n1.Scope(ctx)
			for _, n := range []node.Name{"n1@h", "n2@h", "n3@h"} {
				go scoped.Spawn(t.Context(), n, "work", []node.Name{"n2@h"})
			}
			_, _ = scoped.Spawn(ctx, "n2@h", "work", nil)
			end()
			wait(t.Context())
			c.expect(t, "after wait", 0)
		}
	})
}

func TestConnectionOutlivesTheScopeThatHasDialedIt(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fabric) {
		var others crew
		n1, n2 := others.start(f)
		ctx, end := context.WithCancel(t.Context())
		scoped, wait := n1.Scope(ctx)
		_ = scoped.Send(ctx, Name{"nobody", "n2@h"}, 1)
		pid, _ := n2.Spawn(t.Context(), "n1@h", "work", nil)
		end()
		wait(t.Context())
		others.expect(t, "after the end of an unrelated scope", 1)
		if _, err := Apply[int](t.Context(), n2, "n1@h", FunctionEcho, 1); err != nil {
			t.Error(err)
		}
		_ = n2.Exit(t.Context(), pid, Kill)
		time.Sleep(2 * linger)
	})
}

func TestInnerScopeEndsWithTheOuter(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fabric) {
		var inside crew
		n1, _ := inside.start(f)
		ctx, end := context.WithCancel(t.Context())
		outer, wait := n1.Scope(ctx)
		inner, _ := outer.Scope(t.Context())
		_, _ = inner.Go(inside.work)
		end()
		wait(t.Context())
		inside.expect(t, "after the end of the outer scope", 0)
	})
}
