//go:build linux

package bench

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

func historyTables() (ours, old *table) {
	head := []string{"events", "reader", "time, ms", "CPU, ms", "times the CPU of the bare read", "memory, MB"}
	return &table{name: "whole history", head: head}, &table{name: "old history", head: head}
}

// The readers take turns in one cluster.
func TestWholeHistory(t *testing.T) {
	measures(t)
	b, old := newLab(t, "cmd/regent", "tests/bench/stamp", "tests/bench/peak"), newReleaseLab(t, slowReader)
	const count = 100_000
	c := b.regent(processApp)
	c.calm(false)
	c.fillHistory(count)
	time.Sleep(quietAfter) // the replicas catch up
	commands := [][]string{{"events"}, {"events", "--app", "bench"}}
	var bare effort
	var ours, theirs [2]effort
	for range few(*runs) {
		c.readBare(&bare, count)
		for i, args := range commands {
			c.lab = b
			got := c.measureCommand(&ours[i], args...)
			c.lab = old
			want := c.measureCommand(&theirs[i], args...)
			if got, want := filled(got), filled(want); got != want || strings.Count(got, "\n") < count/2 {
				t.Errorf("%v prints %d bytes that differ from the %d of %s", args, len(got), len(want), slowReader.Name)
			}
		}
	}
	tab, oldTab := historyTables()
	add := func(tab *table, what string, e effort) (factor float64) {
		factor = e.cpu.median() / bare.cpu.median()
		memory := series{e.memory.median()}.String()
		if e.memory.median() == 0 {
			memory = ""
		}
		tab.add(t, fmt.Sprint(count), what, series{e.time.median()}.String(), e.cpu.String(), fmt.Sprintf("%.1f", factor), memory)
		return factor
	}
	add(tab, "bare read", bare)
	for i, what := range []string{"`regent events`", "`regent events --app`"} {
		if add(tab, what, ours[i]) > 2 {
			t.Errorf("%s needs more than twice the CPU time of the bare read", what)
		}
		add(oldTab, what+" of "+slowReader.Name, theirs[i])
	}
	if !t.Failed() {
		tab.write(t)
		oldTab.write(t)
	}
}

// filled returns the lines with the events of fillHistory. The output also has notices, and the nodes may add events between two commands.
func filled(out string) string {
	var lines strings.Builder
	for line := range strings.Lines(out) {
		if ofFill.MatchString(line) {
			lines.WriteString(line)
		}
	}
	return lines.String()
}

var ofFill = regexp.MustCompile(`  epoch \d{4}`)

// readBare only fetches and decodes all events, in large batches without headers. Its CPU time is that of the test and the voters.
func (c *cluster) readBare(e *effort, least int) {
	const batch = 2048
	nc, pids := c.conn.NATS(), append(pidsOf(c.nodes), os.Getpid())
	answers, err := nc.SubscribeSync(nc.NewInbox())
	rig.Check(c.t, err)
	defer func() { _ = answers.Unsubscribe() }()
	runtime.GC() // earlier garbage must not count
	begin, before, read := time.Now(), cpuTime(c.t, pids), 0
	for asked := 0; read == asked; asked += batch {
		request := fmt.Appendf(nil, `{"seq":%d,"batch":%d,"no_hdr":true}`, read+1, batch)
		rig.Check(c.t, nc.PublishRequest("$JS.API.DIRECT.GET."+kv.HistoryStream("default"), answers.Subject, request))
		for ; ; read++ {
			m, err := answers.NextMsg(wait.Patience)
			if err != nil {
				c.t.Fatal(err)
			}
			if m.Header != nil { // the end of the batch
				break
			}
			type plain audit.Event // without regent's own decoder
			if err := json.Unmarshal(m.Data, new(plain)); err != nil {
				c.t.Fatal(err)
			}
		}
	}
	if e.add(time.Since(begin), cpuTime(c.t, pids)-before, 0); read < least {
		c.t.Fatalf("the bare read has found only %d events", read)
	}
}
