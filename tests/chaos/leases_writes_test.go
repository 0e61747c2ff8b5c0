//go:build linux

package chaos

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/policy"
)

var writesTable = table{"device", []string{"cluster", "written to the device, GB a day", "flushes a second"}}

// TestLeaseIdleWrites counts what the disk of an idle voter gets, with the journal of its file system.
func TestLeaseIdleWrites(t *testing.T) {
	needLeases(t)
	const settle, period = 10 * time.Second, time.Minute
	setups := []setup{{lease: policy.EmbeddedTTL}, {lease: time.Second}, {lease: policy.EmbeddedTTL, old: true}}
	daily := make([]float64, len(setups))
	rows := sideBySide(t, setups, [][]int{{1}}, func(r *run, s setup) []string {
		apps := r.rec.alive("")
		time.Sleep(settle)
		bytesBefore, flushesBefore := r.written(r.volumes[0])
		time.Sleep(period)
		bytes, flushes := r.written(r.volumes[0])
		if killed := r.gone(apps); len(killed) > 0 || bytes == bytesBefore {
			r.fail("idle", "the device got %.0f bytes, and these apps have ended: %v", bytes-bytesBefore, killed)
		}
		gigabytes := (bytes - bytesBefore) / 1e9 * 24 / period.Hours()
		daily[slices.Index(setups, s)] = gigabytes
		return []string{fmt.Sprintf("%.1f", gigabytes), fmt.Sprintf("%.1f", (flushes-flushesBefore)/period.Seconds())}
	})
	if ours, old := max(daily[0], daily[1]), daily[2]; old > 0 && ours > old/5 {
		t.Errorf("an idle voter writes %.1f GB a day: more than a fifth of the %.1f GB of %s", ours, old, baseline.Name)
	}
	t.Logf("%s writes %.1f GB a day", baseline.Name, daily[2])
	writesTable.publish(t, slices.DeleteFunc(rows, func(cells []string) bool { return cells[0] == setups[2].String() }), len(setups)-1)
}

// written syncs a volume, and returns the counters of its device.
func (c *cluster) written(v *volume) (bytes, flushes float64) {
	root, err := os.Open(v.root)
	c.must(err)
	defer func() { _ = root.Close() }()
	c.must(unix.Syncfs(int(root.Fd())))
	text, err := os.ReadFile("/sys/dev/block/" + v.number + "/stat")
	c.must(err)
	field := func(i int) float64 {
		n, err := strconv.ParseFloat(strings.Fields(string(text))[i], 64)
		c.must(err)
		return n
	}
	const sectorsWritten, flushRequests = 6, 15
	return 512 * field(sectorsWritten), field(flushRequests)
}
