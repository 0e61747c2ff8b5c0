//go:build linux

package bench

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/wait"
)

// The delay and the memory must grow no faster than the number of jobs.
func TestJobsDueTogether(t *testing.T) {
	measures(t)
	b := newLab(t, "cmd/regent", "tests/bench/stamp")
	tab := &table{name: "jobs", head: []string{"jobs", "from the due time to the last start, ms", "bare start of as many processes, ms", "memory of their owner, MB"}}
	var delays, memory [2]float64
	for i, count := range []int{10, 100} {
		delays[i], memory[i] = b.jobsDueTogether(count)
		tab.add(t, fmt.Sprint(count), fmt.Sprintf("%.0f", delays[i]), fmt.Sprintf("%.0f", millis(b.bareStart(count))), fmt.Sprintf("%.0f", memory[i]))
	}
	if delays[1] > 10*delays[0] || memory[1] > 10*memory[0] {
		t.Errorf("ten times as many jobs need %.1f times the delay, and %.1f times the memory", delays[1]/delays[0], memory[1]/memory[0])
	}
	tab.write(t)
}

// jobsDueTogether measures one due time of jobs that all have the same owner.
func (b *lab) jobsDueTogether(count int) (delayMS, memoryMB float64) {
	var text strings.Builder
	text.WriteString("lease: 10s\ndistributed:\n") // as "config check" advises for 100 commands
	for _, name := range appNames(count) {
		fmt.Fprintf(&text, "  - {app: %s, nodes: [node1@lab]}\n", name)
	}
	c := b.cluster(scheduledApp, text.String(), appNames(count)...)
	defer c.end()
	wait.For(b.t, "all jobs wait for their time", func() bool {
		time.Sleep(100 * time.Millisecond) // each status costs CPU
		d, err := c.statusOf(c.nodes[0])
		return err == nil && len(d.Apps) == count && !slices.ContainsFunc(d.Apps, func(a status.App) bool { return a.Job == nil || a.Job.Next == 0 })
	})
	due := time.Now().Add(quietAfter).Truncate(time.Minute).Add(time.Minute)
	time.Sleep(time.Until(due) + 5*time.Second)
	var starts []stamp
	wait.For(b.t, "all jobs have run", func() bool {
		starts = slices.DeleteFunc(c.stamps.all(), func(s stamp) bool { return s.at.Before(due) })
		return len(starts) >= count
	})
	if len(starts) != count {
		b.t.Fatalf("%d jobs have started %d runs", count, len(starts))
	}
	last := slices.MaxFunc(starts, func(a, b stamp) int { return a.at.Compare(b.at) })
	own, _ := family(c.nodes[0].cmd.Process.Pid)
	return millis(last.at.Sub(due)), megabytes(own, "Pss:")
}
