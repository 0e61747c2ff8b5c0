package allwell

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/bubble"
)

type spy struct {
	testing.TB
	failed bool
}

func (s *spy) Errorf(string, ...any) { s.failed = true }

func TestOnlyALongSilenceWithAGoodVerdictFails(t *testing.T) {
	for _, c := range []struct {
		silence, wellAfter time.Duration
		fails              bool
	}{{9, 0, false}, {12, 0, true}, {60, 60, false}, {60, 40, true}} {
		bubble.Test(t, func(t *testing.T) {
			s, begun := &spy{TB: t}, time.Now()
			w := Watch(s, "the client", func(context.Context) (string, error) {
				if time.Since(begun) < c.wellAfter*time.Second {
					return "down", errors.New("exit status 2")
				}
				return "all is well", nil
			})
			time.Sleep(c.silence * time.Second)
			w.Answered()
			time.Sleep(9 * time.Second)
			if w.End(); s.failed != c.fails {
				t.Errorf("silent for %d s, and well after %d s: failed is %v", c.silence, c.wellAfter, s.failed)
			}
		})
	}
}
