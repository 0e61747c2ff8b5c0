package dircopy

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"testing"
	"time"
)

// BenchmarkPause measures how long an app stands still for one instant. The app rewrites random pages of one file all the time.
// The peer is a second run of rsync, for which some backup programs pause.
func BenchmarkPause(b *testing.B) {
	for _, c := range []struct{ megabytes, quietFiles int }{{10, 0}, {100, 0}, {100, 50_000}, {1000, 0}} {
		b.Run(fmt.Sprintf("%dMB-%dfiles", c.megabytes, c.quietFiles), func(b *testing.B) {
			p := newPair(b)
			app := p.withCamera()
			app.scene.PauseMax = time.Second
			for i := range c.quietFiles {
				p.must(os.MkdirAll(fmt.Sprint(p.source, "/", i%250), 0o755))
				p.random(fmt.Sprint(i%250, "/", i), 100)
			}
			p.random("db", c.megabytes*1e6)
			db, page := p.open("db"), make([]byte, 4096)
			app.run(func(n int) {
				copy(page, number(n))
				_, _ = db.WriteAt(page, rand.Int64N(int64(c.megabytes*1e6/len(page)))*int64(len(page)))
				time.Sleep(time.Millisecond)
			})
			var pauses, peers []time.Duration
			var stood time.Duration
			p.camera.Paused = func(took time.Duration) { stood += took }
			failed := 0
			for b.Loop() {
				stood = 0
				taken, err := p.camera.get(&talk{ctx: b.Context(), search: &sharedSearch}, Wish{Within: 1})
				p.must(err)
				taken.release()
				pauses = append(pauses, stood)
				if taken.At == 0 {
					failed++
				}
			}
			for range 4 { // the first one copies everything
				began := time.Now()
				p.must(exec.Command("rsync", "-a", "--inplace", "--no-whole-file", "--modify-window=-1", p.source+"/", p.base+"/plain").Run())
				peers = append(peers, time.Since(began))
			}
			b.ReportMetric(medianMS(pauses), "pause-ms")
			b.ReportMetric(slices.Max(pauses).Seconds()*1e3, "longest-ms")
			b.ReportMetric(medianMS(peers[1:]), "rsync-ms")
			b.ReportMetric(float64(failed), "failed")
		})
	}
}

func medianMS(all []time.Duration) float64 {
	return slices.Sorted(slices.Values(all))[len(all)/2].Seconds() * 1e3
}
