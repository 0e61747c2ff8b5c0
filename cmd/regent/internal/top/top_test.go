package top

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"
	"github.com/charmbracelet/x/exp/teatest/v2"

	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/tests/kit/troubled"
)

// tests/external runs the screen with a real cluster, in tmux.

const hostile = "\x1b[2J\x1b]0;title\a\r\n\u202e日本語"

// recorder is a cluster that only records actions.
type recorder chan explain.Action

func (recorder) why(context.Context, remote.Picture, *status.App) []string {
	return []string{"because"}
}

func (recorder) logs(context.Context, remote.Picture, *status.App, *remote.LogTail) []string {
	return []string{strings.Repeat(hostile, 50)}
}

func (r recorder) do(_ context.Context, a explain.Action, _ remote.Preview) (result, error) {
	r <- a
	return result{after: crowd(0).Picture, sequel: func(*status.Document) remote.Sequel { return remote.Sequel{} }}, nil
}

// crowd returns 200 apps on 50 nodes. The health check of one app fails.
func crowd(sick int) pictureMsg {
	d := &status.Document{Cluster: "prod", Node: "n00@h", Quorum: status.Quorum{OK: true}}
	for i := range 50 {
		d.Nodes = append(d.Nodes, status.Node{Name: node.Name(fmt.Sprintf("n%02d@h", i)), State: status.NodeUp})
	}
	for i := range 200 {
		owner, standby := d.Nodes[i%50].Name, d.Nodes[(i+1)%50].Name
		d.Apps = append(d.Apps, status.App{
			Name: policy.App(fmt.Sprintf("app%03d", i)), State: status.AppRunning, Node: owner, TimeoutMS: new(int64), Nodes: [][]node.Name{{owner}, {standby}},
			Candidates: []status.Candidate{{Node: owner, Standing: status.StandingRuns}, {Node: standby, Standing: status.StandingPriority}},
		})
	}
	d.Apps[sick].Check = strings.Repeat(hostile, 20)
	return pictureMsg{Picture: remote.Picture{Document: d, Headline: explain.HeadlineOf(d), Rows: explain.Rows(d, time.Now()), Taken: time.Now()}}
}

func TestKeysActOnTheChosenAppWhileRowsMove(t *testing.T) {
	actions := make(recorder, 1)
	program := teatest.NewTestModel(t, newModel(t.Context(), actions, Options{MayAct: true}), teatest.WithInitialTermSize(80, 24))
	program.Send(crowd(120))
	program.Type("jj")
	program.Send(crowd(0)) // app001 is no longer the third row
	program.Type("t")
	program.Send(tea.KeyPressMsg{Code: tea.KeyEnter})
	program.Type("y")
	if got := <-actions; got != (explain.Action{Verb: "takeover", App: "app001", Node: "n02@h"}) {
		t.Errorf("the action is %+v", got)
	}
	teatest.WaitFor(t, program.Output(), func(out []byte) bool { return strings.Contains(string(out), "done") }, teatest.WithDuration(time.Minute))
	program.Type("dnq")
	if program.WaitFinished(t, teatest.WithFinalTimeout(time.Minute)); len(actions) > 0 {
		t.Error("n has confirmed the drain")
	}
}

func TestViewerCanNotAct(t *testing.T) {
	program := teatest.NewTestModel(t, newModel(t.Context(), recorder(nil), Options{}), teatest.WithInitialTermSize(80, 24))
	program.Send(crowd(0))
	program.Type("dyq")
	if screen := program.FinalModel(t, teatest.WithFinalTimeout(time.Minute)).View().Content; !strings.Contains(screen, "needs the role operator") {
		t.Error(screen)
	}
}

func TestEveryScreenFitsAndIsHarmless(t *testing.T) {
	for _, size := range []tea.WindowSizeMsg{{Width: 80, Height: 24}, {Width: 200, Height: 60}, {Width: 5, Height: 2}} {
		for _, keys := range []string{"", "G", "\t", "\tG", "\td", "w", "l", "lg", "t", "d", "pG", "/nothing"} {
			m := newModel(t.Context(), recorder(nil), Options{MayAct: true})
			m.Update(size)
			m.View()
			m.Update(crowd(7))
			for _, key := range keys {
				if _, cmd := m.Update(tea.KeyPressMsg{Code: key, Text: strings.TrimSpace(string(key))}); cmd != nil {
					m.Update(cmd())
				}
			}
			screen := m.View().Content
			lines := strings.Split(screen, "\n")
			for _, l := range lines {
				if ansi.StringWidth(l) > size.Width || len(lines) != size.Height || strings.ContainsAny(l, "\x1b\a\r\u202e") {
					t.Fatalf("%v, keys %q:\n%s", size, keys, screen)
				}
			}
		}
	}
}

func TestScreenShowsEveryKindOfTrouble(t *testing.T) {
	troubled.Walk(t, func(t *testing.T, d *status.Document, want trouble.Trouble) {
		m := newModel(t.Context(), recorder(nil), Options{})
		m.Update(tea.WindowSizeMsg{Width: 500, Height: 24})
		m.Update(pictureMsg{Picture: remote.Picture{Document: d, Headline: explain.HeadlineOf(d), Rows: explain.Rows(d, time.Now()), Taken: time.Now()}})
		m.Update(tea.KeyPressMsg{Code: 'p', Text: "p"})
		if screen := m.View().Content; !strings.Contains(screen, want.Sentence()) {
			t.Errorf("the screen lacks %q:\n%s", want.Sentence(), screen)
		}
	})
}

func TestTheMessageFollowsAnActionThatDoesNotLast(t *testing.T) {
	var sequel remote.Sequel
	m := newModel(t.Context(), recorder(nil), Options{MayAct: true})
	m.Update(doneMsg{title: "Drain n00@h", result: result{after: crowd(0).Picture, sequel: func(*status.Document) remote.Sequel { return sequel }}})
	for _, step := range []struct {
		remote.Sequel
		want string
	}{
		{remote.Sequel{}, "Drain n00@h: done"},
		{remote.Sequel{Pending: true, Text: "app000 waits"}, "no result yet: app000 waits"},
		{remote.Sequel{Err: &remote.Error{Err: errors.New("app000 has failed")}}, "has not lasted. app000 has failed"},
		{remote.Sequel{}, "has not lasted"},
	} {
		sequel = step.Sequel
		m.Update(crowd(0))
		if screen := m.View().Content; !strings.Contains(screen, step.want) {
			t.Errorf("the screen lacks %q:\n%s", step.want, screen)
		}
	}
}
