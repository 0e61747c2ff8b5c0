package machinetest

import (
	"fmt"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit/incident"
	"github.com/regent/regent/policy/audit/notice"
	"github.com/regent/regent/policy/trouble"
)

// The app changes between backoff and a move that waits for its last copy. The two states have different patience.
func TestACrashLoopWithCopiesPagesAfterHalfAMinute(t *testing.T) {
	t.Parallel()
	const promised = 30 * time.Second // in docs/monitoring.md
	for _, copyTakes := range []time.Duration{time.Second, 3 * time.Second, 10 * time.Second, 50 * time.Second} {
		for _, every := range []time.Duration{time.Second, incident.LookEvery} {
			t.Run(fmt.Sprint("copy ", copyTakes, " look ", every), func(t *testing.T) {
				k := keptOnN1(t, func(k *keptCluster) {
					k.apps[0].Spec.OnCrashLoop = policy.CrashNextNode
					k.apps[0].Restart = policy.Restart{Max: 3, Within: 5 * time.Second, Backoff: 100 * time.Millisecond}
				})
				k.copiesGo(transfer{takes: copyTakes}, transfer{takes: copyTakes})
				began := time.Unix(1_800_000_000, 0)
				book := incident.NewBook(began, notice.Position{})
				var watch incident.Watch
				var paged time.Duration
				for down := every; paged == 0 && down <= 3*time.Minute; down += every {
					k.crashFor(every)
					watch.Observe(k.node("n3").document(), began.Add(down))
					watch.Decide(&book)
					if m, _, ok := book.Next(); ok && m.Level == trouble.Critical {
						paged = down
					}
				}
				if paged < promised || paged > promised+2*every {
					t.Errorf("the critical message came after %v", paged)
				}
			})
		}
	}
}
