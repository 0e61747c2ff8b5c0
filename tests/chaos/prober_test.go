//go:build linux

package chaos

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/chaos/trace"
	"github.com/regent/regent/tests/internal/allwell"
)

// probeKey is the store key that the probers write. regent does not use it.
const probeKey = "chaos"

// probePause is the time between two compare-and-sets of one prober.
const probePause = 40 * time.Millisecond

// prober is a client on one host that keeps reading a key from the store's
// leader and updating it by compare-and-set. All probers write the same key, so
// some writes are refused.
type prober struct {
	*client
	key    string
	number int
	stop   context.CancelFunc
	done   chan struct{}
	ended  sync.Once
	mu     sync.Mutex
	ops    []trace.Op

	watcher *allwell.Watcher // shared by the probers of a key
}

// newProbers starts a prober on each host.
func newProbers(t testing.TB, c *cluster, key string) (all []*prober) {
	t.Helper()
	watcher := c.watchClient("each client of the store")
	for i, m := range c.nodes[1:] {
		ctx, stop := context.WithCancel(context.Background())
		p := &prober{client: newClient(t, m.host, c.urlsFrom(i+1), "prober"), key: key, number: i + 1, stop: stop, done: make(chan struct{}), watcher: watcher}
		go p.loop(ctx)
		t.Cleanup(p.end)
		all = append(all, p)
	}
	return all
}

func (p *prober) loop(ctx context.Context) {
	defer close(p.done)
	defer p.watcher.End()
	for n := 0; ctx.Err() == nil; n++ {
		p.once(ctx, fmt.Sprintf("%d.%d", p.number, n))
		select {
		case <-time.After(probePause):
		case <-ctx.Done():
		}
	}
}

// once does one read and one write. Stopping the prober does not cancel them,
// because their outcome would then be unknown.
func (p *prober) once(ctx context.Context, value string) {
	call, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	old, rev, err := p.store.ReadKey(call, p.key)
	if err != nil {
		return
	}
	p.watcher.Answered()
	op := trace.Op{Client: p.number, Expect: string(old), New: value, Rev: uint64(rev), Call: trace.Now()}
	_, outcome, _ := p.store.CASKey(call, p.key, []byte(value), rev, p.key+"-"+value)
	op.Return = trace.Now()
	op.Outcome = map[policy.Outcome]trace.Outcome{policy.OutcomeOK: trace.OK, policy.OutcomeRefused: trace.Refused, policy.OutcomeUnknown: trace.Unknown}[outcome]
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ops = append(p.ops, op)
}

func (p *prober) end() {
	p.ended.Do(func() {
		p.stop()
		<-p.done
		p.client.close()
	})
}

// history stops all probers and returns their operations. Each prober first does one more
// operation, which reads the current value. This reveals whether the last write was applied.
func history(probers []*prober) (ops []trace.Op) {
	for _, p := range probers {
		p.stop()
		<-p.done
	}
	for _, p := range probers {
		p.once(context.Background(), fmt.Sprintf("%d.last", p.number))
		ops = append(ops, p.ops...)
	}
	for _, p := range probers {
		p.end()
	}
	return ops
}
