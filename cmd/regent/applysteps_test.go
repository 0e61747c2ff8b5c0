package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access/requests"
	"github.com/regent/regent/policy/applying/rollout"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/bubble"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/virtual/nodes"
)

// diary has what slow apps have done, such as "db starts" and "db runs".
type diary struct {
	mu    sync.Mutex
	lines []string
}

func (d *diary) note(line string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lines = append(d.lines, line)
}

func (d *diary) take() (lines []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	lines, d.lines = d.lines, nil
	return lines
}

// slowApp needs a second to start, and a second to stop.
type slowApp struct {
	*diary
	name string
}

func (a slowApp) Start(context.Context, manager.Start) error {
	a.note(a.name + " starts")
	time.Sleep(time.Second)
	a.note(a.name + " runs")
	return nil
}

func (a slowApp) Run(ctx context.Context) error {
	<-ctx.Done()
	a.note(a.name + " stops")
	time.Sleep(time.Second)
	a.note(a.name + " is gone")
	return nil
}

// sideBySide checks that many apps were between two events at once, and that some lines have an order.
func sideBySide(t *testing.T, lines []string, begin, end string, order ...string) {
	t.Helper()
	now, most := 0, 0
	for _, line := range lines {
		if strings.HasSuffix(line, begin) {
			now++
		} else if strings.HasSuffix(line, end) {
			now--
		}
		most = max(most, now)
	}
	if most < stepsAtOnce {
		t.Errorf("at most %d apps were between %q and %q", most, begin, end)
	}
	if got := slices.DeleteFunc(lines, func(line string) bool { return !slices.Contains(order, line) }); !slices.Equal(got, order) {
		t.Errorf("got %q, want %q", got, order)
	}
}

func TestApplyChangesManyAppsSideBySide(t *testing.T) {
	scope.Slow(t)
	const head = "lease: 3s\nkv_outage: 1s\nremote_apply: true\nsync: {optional: [n1@h, n2@h, n3@h], timeout: 20s}\napps:\n  stays: {nodes: all}\n"
	var apps strings.Builder
	apps.WriteString("  api: {nodes: [n1@h], after: [db]}\n  db: {nodes: [n1@h]}\n  front: {nodes: [n1@h], after: [api]}\n")
	names := []string{"stays", "api", "db", "front"}
	for i := range 45 {
		names = append(names, fmt.Sprintf("w%02d", i))
		fmt.Fprintf(&apps, "  w%02d: {nodes: [[n1@h, n2@h, n3@h]], args: old}\n", i)
	}
	nodes.Test(t, head+apps.String(), func(t *testing.T, c *nodes.Cluster) {
		s, d := &story{Cluster: c, t: t}, new(diary)
		for _, n := range []string{"n1@h", "n2@h", "n3@h"} {
			c.Boot(n, func(o *manager.Options) {
				o.Start = nil
				for _, name := range names {
					o.Apps[name] = func() manager.Application { return slowApp{d, name} }
				}
			})
		}
		time.Sleep(10 * time.Second)
		apply := func(yaml string, words ...string) string {
			t.Helper()
			return s.does("apply --yes "+s.write(t.TempDir()+"/new.yaml", yaml), 0, words...)
		}

		out := apply(head+apps.String(), "w44 runs on")
		sideBySide(t, d.take(), "starts", "runs", "db runs", "api starts", "api runs", "front starts")
		for n := range c.Nodes {
			if got := strings.Count(out, "runs on "+n); got < 13 {
				t.Errorf("%s has only %d apps, although the nodes are equal", n, got)
			}
		}

		moved := head + strings.ReplaceAll(apps.String(), "[[n1@h, n2@h, n3@h]]", "[n1@h]")
		apply(moved, "has moved to n1@h")
		sideBySide(t, d.take(), "stops", "runs")

		changed := strings.ReplaceAll(moved, "args: old", "args: new")
		apply(changed, "restarted w44")
		sideBySide(t, d.take(), "stops", "runs")

		s.does("apply --yes --timeout 3s "+s.write(t.TempDir()+"/new.yaml", head), 1, "stopped front\n", "half done")
		apply(head, "stopped w44\n")
		sideBySide(t, d.take(), "stops", "is gone", "front is gone", "api stops", "api is gone", "db stops")
		s.does("verify", 0)
	})
}

func TestBatchOfALogin(t *testing.T) {
	for name, tt := range map[string]struct {
		endsOnError, interrupt bool
		begun                  int
	}{
		"goes on after a failure": {begun: 100},
		"ends after a failure":    {endsOnError: true, begun: 20},
		"ends at Ctrl-C":          {interrupt: true, begun: 20},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				var out, want strings.Builder
				c := &client{target: &target{command: new(cobra.Command)}, Command: &remote.Command{Client: remote.Client{Service: service.Client{Key: "alice"}}}}
				c.command.SetOut(&out)
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				const failing = 15
				b, seconds := batch{endsOnError: tt.endsOnError, rate: c.commandRate(new(status.Document))}, new(diary)
				for i := range 100 {
					if i < tt.begun && i != failing {
						fmt.Fprintln(&want, i)
					}
					b.add(policy.App(fmt.Sprint(i)), func() (string, error) {
						seconds.note(fmt.Sprint(time.Now().Unix()))
						time.Sleep(time.Duration(200-i) * time.Millisecond) // later steps end first
						if i != failing {
							return fmt.Sprint(i), nil
						}
						if tt.interrupt {
							cancel()
						}
						return "", errors.New("fails")
					})
				}
				if errs := c.runBatch(ctx, rollout.Plan{}, b); errs[failing] == nil || out.String() != want.String() {
					t.Errorf("got %v and %q, want %q", errs[failing], &out, &want)
				}
				commands := map[string]int{}
				for _, second := range seconds.take() {
					if commands[second]++; commands[second] > requests.CommandRate {
						t.Fatalf("a node would refuse command %d of one second", commands[second])
					}
				}
			})
		})
	}
}
