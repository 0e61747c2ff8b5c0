package handover

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/kit/bubble"
)

const wait = time.Second

// memory is a Store for one app.
type memory struct {
	mu       sync.Mutex
	h        policy.Handover
	rev      policy.Revision
	behind   bool // the watch has seen nothing
	unread   bool // the watch knows only that the key exists
	hangs    bool
	requests int
}

func (m *memory) request(ctx context.Context, do func()) error {
	if m.hangs {
		<-ctx.Done()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.requests++; ctx.Err() == nil {
		do()
	}
	return ctx.Err()
}

func (m *memory) WatchedHandover(policy.App) (policy.Handover, policy.Revision, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.behind || m.unread {
		return policy.Handover{}, 0, m.unread
	}
	return m.h, m.rev, false
}

func (m *memory) ReadHandover(ctx context.Context, _ policy.App) (h policy.Handover, rev policy.Revision, err error) {
	err = m.request(ctx, func() { h, rev = m.h, m.rev })
	return h, rev, err
}

func (m *memory) WriteHandover(ctx context.Context, h policy.Handover) error {
	return m.request(ctx, func() { m.h, m.rev = h, m.rev+1 })
}

func (m *memory) ClearHandover(ctx context.Context, _ policy.Handover, expect policy.Revision) error {
	return m.request(ctx, func() {
		if m.rev == expect {
			m.h.State, m.rev = nil, m.rev+1
		}
	})
}

// node is a Carrier with the app "a".
type node struct {
	*Carrier
	t   *testing.T
	log bytes.Buffer
}

func newNode(t *testing.T, m *memory) *node {
	n := &node{t: t}
	n.Carrier = New(func() (Store, error) { return m, nil }, wait, slog.New(slog.NewTextHandler(&n.log, nil)))
	return n
}

// starts begins a start, and checks the state that it gets.
func (n *node) starts(epoch policy.Epoch, want string) {
	n.t.Helper()
	if got := n.Inherit(n.t.Context(), "a", epoch, true); string(got) != want || want == "" && got != nil {
		n.t.Errorf("epoch %d starts with %.20q, want %.20q", epoch, got, want)
	}
	synctest.Wait()
}

func (n *node) releases(epoch policy.Epoch) {
	n.BeforeWrite(n.t.Context(), policy.Record{App: &policy.AppRecord{App: "a", Owner: policy.Slot{Epoch: epoch}}})
}

func (n *node) handsOver(epoch policy.Epoch, state string) {
	n.Leave("a", epoch, []byte(state))
	n.releases(epoch)
}

func twoNodes(t *testing.T, test func(t *testing.T, m *memory, old, next *node)) {
	bubble.Test(t, func(t *testing.T) {
		m := &memory{}
		test(t, m, newNode(t, m), newNode(t, m))
	})
}

func TestStateArrivesOnceAndIsCleared(t *testing.T) {
	twoNodes(t, func(t *testing.T, m *memory, old, next *node) {
		old.handsOver(1, "one")
		next.starts(2, "one")
		if m.h.State != nil || m.requests != 2 {
			t.Errorf("the store has %q after %d requests, want nothing after a write and a clear", m.h.State, m.requests)
		}
		next.starts(2, "one") // the first start has failed
		next.Leave("a", 2, []byte("two"))
		next.starts(2, "") // a restart
	})
}

func TestStateOfAnEarlierInstanceOfTheEpochIsNeverPublished(t *testing.T) {
	twoNodes(t, func(t *testing.T, m *memory, old, next *node) {
		old.starts(1, "")
		old.Leave("a", 1, []byte("before the restart"))
		old.BeforeWrite(t.Context(), policy.Record{App: &policy.AppRecord{App: "a", Owner: policy.Slot{Node: "old@h", Epoch: 1}}})
		old.starts(1, "")
		old.releases(1) // the restart has failed, after it has perhaps changed something
		next.starts(2, "")
	})
}

func TestStateEndsWithItsSession(t *testing.T) {
	twoNodes(t, func(t *testing.T, m *memory, old, next *node) {
		writes := func(id policy.Session, state policy.SessionState) {
			old.BeforeWrite(t.Context(), policy.Record{Node: &policy.SessionRecord{Session: id, State: state}})
		}
		writes("first", policy.SessionLive)
		old.Leave("a", 1, []byte("one"))
		writes("first", policy.SessionLive)
		writes("of another node", policy.SessionDead)
		old.releases(1)
		next.starts(2, "one")

		old.Leave("a", 3, []byte("three")) // the node loses its lease before the release
		next.handsOver(4, "four")
		writes("second", policy.SessionLive)
		writes("second", policy.SessionClosed)
		next.starts(5, "four")
	})
}

func TestStateSkipsNoEpoch(t *testing.T) {
	twoNodes(t, func(t *testing.T, m *memory, old, next *node) {
		old.handsOver(1, "one")
		next.starts(3, "")
		if m.h.State != nil {
			t.Errorf("the store keeps the stale state %q", m.h.State)
		}
	})
}

func TestNodeThatIsBehindAsksOnlyForAppsThatExpectState(t *testing.T) {
	twoNodes(t, func(t *testing.T, m *memory, old, next *node) {
		old.handsOver(1, "one")
		m.behind, m.requests = true, 0
		if got := old.Inherit(t.Context(), "a", 2, false); got != nil || m.requests != 0 {
			t.Errorf("got %q with %d requests", got, m.requests)
		}
		next.starts(2, "one")
	})
}

func TestStateThatNoSnapshotHasReadArrives(t *testing.T) {
	twoNodes(t, func(t *testing.T, m *memory, old, next *node) {
		old.handsOver(1, "one")
		m.unread = true
		if got := next.Inherit(t.Context(), "a", 2, false); string(got) != "one" {
			t.Errorf("got %q", got)
		}
	})
}

func TestFewStatesAreReadAtOnce(t *testing.T) {
	twoNodes(t, func(t *testing.T, m *memory, _, next *node) {
		m.hangs = true
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for i := range parallelMax {
			go next.Inherit(ctx, policy.App(fmt.Sprint("b", i)), 2, true)
		}
		synctest.Wait()
		short, cancelShort := context.WithTimeout(ctx, wait/2)
		defer cancelShort()
		if next.Inherit(short, "a", 2, true); m.requests != 0 {
			t.Error("one more read was sent")
		}
	})
}

func TestStateIsBounded(t *testing.T) {
	twoNodes(t, func(t *testing.T, m *memory, old, next *node) {
		largest := strings.Repeat("x", policy.HandoverMax)
		old.handsOver(1, largest)
		next.starts(2, largest)
		next.handsOver(2, largest+"x")
		old.starts(3, "")
		if !strings.Contains(next.log.String(), "too large") {
			t.Errorf("the log says: %s", &next.log)
		}
	})
}

func TestShutdownPublishesAllStatesWithinOneWait(t *testing.T) {
	twoNodes(t, func(t *testing.T, m *memory, old, _ *node) {
		const apps = 4*parallelMax + 1
		shutDown := func() {
			for i := range apps {
				old.Leave(policy.App(fmt.Sprint("a", i)), 1, []byte("state"))
			}
			old.BeforeWrite(t.Context(), policy.Record{Node: &policy.SessionRecord{State: policy.SessionClosed}})
		}
		if shutDown(); m.requests != apps {
			t.Errorf("%d writes for %d apps", m.requests, apps)
		}
		m.hangs, m.requests = true, 0
		began := time.Now()
		if shutDown(); time.Since(began) != wait || m.requests > parallelMax {
			t.Errorf("%d writes to a store that hangs took %v of virtual time", m.requests, time.Since(began))
		}
	})
}

func TestBrokenStoreDelaysReleaseAndStartOnlyOnce(t *testing.T) {
	twoNodes(t, func(t *testing.T, m *memory, old, next *node) {
		m.hangs = true
		began := time.Now()
		old.handsOver(1, "one")
		old.releases(1)
		next.starts(2, "")
		next.starts(2, "")
		if took := time.Since(began); took != 2*wait {
			t.Errorf("two releases and two starts took %v of virtual time", took)
		}
		if !strings.Contains(old.log.String(), "WARN") || !strings.Contains(next.log.String(), "WARN") {
			t.Errorf("the logs say: %s%s", &old.log, &next.log)
		}
		next.open = func() (Store, error) { return nil, errors.New("not open") }
		next.handsOver(2, "two")
		next.starts(3, "")
	})
}
