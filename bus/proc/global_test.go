package proc

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/regent/regent/policy/node"
)

// memoryNames is an in-memory store of global names. Tests can inject faults into it.
type memoryNames struct {
	mu      sync.Mutex
	records map[string]Holder
	ended   map[RunID]bool
	writes  int
	unknown func(n int) (applied, lost bool) // decides whether the n-th write is applied, and whether its reply is lost
}

func newMemoryNames() *memoryNames {
	return &memoryNames{records: map[string]Holder{}, ended: map[RunID]bool{}}
}

func (m *memoryNames) Read(_ context.Context, name string) (Holder, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.records[name], nil
}

var errNoAnswer = errors.New("no answer")

func (m *memoryNames) Write(_ context.Context, name string, h Holder) (bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.writes++
	applied, lost := true, false
	if m.unknown != nil {
		applied, lost = m.unknown(m.writes)
	}
	won := m.records[name].Revision == h.Revision
	if won && applied {
		h.Revision++
		m.records[name] = h
	}
	if lost {
		return false, errNoAnswer
	}
	return won, nil
}

func (m *memoryNames) Ended(_ context.Context, h Holder) (bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.ended[h.PID.RunID], nil
}

func withNames(m *memoryNames) func(*Options) { return func(o *Options) { o.Names = m } }

func TestUnregisterGlobal(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fabric) {
		a := f.start(n1, withNames(newMemoryNames()))
		inProcess(t, a, func(ctx context.Context, self *Self) {
			for epoch := uint64(1); epoch < 3; epoch++ {
				if e, err := self.RegisterGlobal(ctx, "leader"); err != nil || e != epoch {
					t.Errorf("%v %v, want epoch %d", e, err, epoch)
				}
				if err := self.UnregisterGlobal(ctx, "leader"); err != nil {
					t.Error(err)
				}
				if _, err := a.WhereisGlobal(ctx, "leader"); !errors.Is(err, ErrNotRegistered) {
					t.Errorf("after it was given up: %v", err)
				}
			}
		})
	})
}

func TestGlobalNames(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fabric) {
		names := newMemoryNames()
		a, b := f.start(n1, withNames(names)), f.start(n2, withNames(names))
		registered := make(chan uint64)
		register := func(ctx context.Context, self *Self) error {
			epoch, err := self.RegisterGlobal(ctx, "leader")
			if err != nil {
				return err
			}
			registered <- epoch
			return adder(ctx, self)
		}
		first := startProcess(t, b, "", register)
		if e := <-registered; e != 1 {
			t.Errorf("epoch %d", e)
		}
		inProcess(t, a, func(ctx context.Context, self *Self) {
			if pid, err := a.WhereisGlobal(ctx, "leader"); err != nil || pid != first {
				t.Errorf("%v %v", pid, err)
			}
			if _, err := self.RegisterGlobal(ctx, "leader"); !errors.Is(err, ErrNameTaken) {
				t.Errorf("%v", err)
			}
			_ = self.Send(ctx, Global("leader"), 41)
			if v, err := Call[int](ctx, self, Global("leader"), nil); err != nil || v != 41 {
				t.Errorf("%v %v", v, err)
			}
			if err := self.Send(ctx, Global("nobody"), 1); !errors.Is(err, ErrNotRegistered) {
				t.Errorf("%v", err)
			}
			self.Monitor(ctx, Global("nobody"))
			if d := next[Down](t, ctx, self); d.Reason != NoProc {
				t.Errorf("%+v", d)
			}
			// Cut off the node of the process that has the name. Without proof that the node is dead,
			// the name stays taken.
			f.cut(n1, n2, true)
			time.Sleep(5 * time.Second)
			if _, err := self.RegisterGlobal(ctx, "leader"); !errors.Is(err, ErrNameTaken) {
				t.Errorf("%v", err)
			}
			// Now record that the cut-off node is certainly dead.
			names.mu.Lock()
			names.ended[b.RunID()] = true
			names.mu.Unlock()
			if e, err := self.RegisterGlobal(ctx, "leader"); err != nil || e != 2 {
				t.Errorf("%v %v", e, err)
			}
			if e, err := self.RegisterGlobal(ctx, "leader"); err != nil || e != 2 {
				t.Errorf("again: %v %v", e, err)
			}
			f.cut(n1, n2, false)
		})
		// The process that had the name has ended, so its node releases the name. The name keeps its
		// epoch.
		time.Sleep(2 * time.Second)
		if _, err := a.WhereisGlobal(t.Context(), "leader"); !errors.Is(err, ErrNotRegistered) {
			t.Errorf("%v", err)
		}
		second := startProcess(t, a, "", register)
		if e := <-registered; e != 3 {
			t.Errorf("epoch %d", e)
		}
		_ = a.Exit(t.Context(), second, Kill)
	})
}

// TestGlobalNameOfDeadProcessIsFree checks that a name becomes free once the node of the registered process
// reports that the process has ended.
func TestGlobalNameOfDeadProcessIsFree(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fabric) {
		names := newMemoryNames()
		a, b := f.start(n1, withNames(names)), f.start(n2, withNames(names))
		names.records["x"] = Holder{PID: PID{n2, b.RunID(), 777}, Epoch: 5, Revision: 9}
		names.records["y"] = Holder{PID: PID{n2, "earlier-run", 1}, Epoch: 2, Floor: 5, Revision: 9}
		inProcess(t, a, func(ctx context.Context, self *Self) {
			for _, name := range []string{"x", "y"} {
				if e, err := self.RegisterGlobal(ctx, name); err != nil || e != 6 {
					t.Errorf("%s: %v %v", name, e, err)
				}
			}
		})
	})
}

// TestGlobalNameIsUniqueDespiteLostReplies drops the store's replies to writes. Exactly one process must get the
// name.
func TestGlobalNameIsUniqueDespiteLostReplies(t *testing.T) {
	for applied := range 2 {
		inBubble(t, func(t *testing.T, f *fabric) {
			names := newMemoryNames()
			names.unknown = func(n int) (bool, bool) { return n > 1 || applied == 1, n == 1 }
			a := f.start(n1, withNames(names))
			inProcess(t, a, func(ctx context.Context, self *Self) {
				if e, err := self.RegisterGlobal(ctx, "x"); err != nil || e != 1 {
					t.Errorf("%v %v", e, err)
				}
			})
		})
	}
	inBubble(t, func(t *testing.T, f *fabric) {
		names := newMemoryNames()
		names.unknown = func(n int) (bool, bool) { return n%3 > 0, n%2 == 0 }
		results := make(chan error, 20)
		for _, n := range []node.Name{n1, n2} {
			s := f.start(n, withNames(names))
			for range 10 {
				startProcess(t, s, "", func(ctx context.Context, self *Self) error {
					_, err := self.RegisterGlobal(ctx, "x")
					results <- err
					return sleeper(ctx, self)
				})
			}
		}
		won := 0
		for range 20 {
			switch err := <-results; {
			case err == nil:
				won++
			case !errors.Is(err, ErrNameTaken):
				t.Error(err)
			}
		}
		if won != 1 {
			t.Errorf("%d have the name", won)
		}
	})
}

func TestRegisterGlobalFailsWithoutNameStore(t *testing.T) {
	inBubble(t, func(t *testing.T, f *fabric) {
		a := f.start(n1)
		inProcess(t, a, func(ctx context.Context, self *Self) {
			if _, err := self.RegisterGlobal(ctx, "x"); !errors.Is(err, ErrNoNames) {
				t.Errorf("%v", err)
			}
		})
	})
}
