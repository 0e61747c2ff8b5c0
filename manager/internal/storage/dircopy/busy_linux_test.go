package dircopy

import (
	"context"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/tests/kit/scope"
)

// churn changes something at random. Many tries fail, such as a write to a directory.
func (p *pair) churn(r *rand.Rand) {
	pick := func() string {
		path := p.source
		for range 1 + r.IntN(3) {
			path = filepath.Join(path, []string{"a", "a.b", "c", "d"}[r.IntN(4)])
		}
		return path
	}
	switch r.IntN(14) {
	case 0:
		_ = os.RemoveAll(pick())
	case 1, 2:
		_ = os.Rename(pick(), pick())
	case 3, 4, 5:
		_ = os.Link(pick(), pick())
	case 6:
		_ = os.Symlink("no/where", pick())
	case 7:
		_ = os.Chmod(pick(), 0o700|os.FileMode(r.IntN(0o100)))
	case 8, 9:
		_ = os.MkdirAll(pick(), 0o755)
	default:
		_ = os.WriteFile(pick(), []byte{byte(r.Int())}, 0o644)
	}
}

func TestTheCopyAfterBusyCopiesIsExact(t *testing.T) {
	scope.Slow(t)
	t.Parallel()
	p := newPair(t)
	r := rand.New(rand.NewPCG(rand.Uint64(), 0))
	for range 2 {
		for range 100 {
			p.churn(r)
		}
		stop := async.Start(t.Context(), func(ctx context.Context) {
			for async.Sleep(ctx, 5*time.Millisecond) {
				p.churn(r)
			}
		})
		f, err := p.fetch()
		stop()
		if err != nil {
			t.Log(err) // rsync gives up if a file changes its kind under its hands
		} else {
			p.must(p.commit(f, "stamp"))
		}
		p.copyExactly()
	}
}
