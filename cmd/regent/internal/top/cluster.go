// Package top (not for users) is the screen of "regent top". model.go answers keys, view.go draws, and this file talks to
// the cluster.
package top

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
)

// Options describe the person and the terminal.
type Options struct {
	MayAct  bool // the role allows commands and logs
	Colours bool
}

// cluster is what the screen needs. All methods may block.
type cluster interface {
	why(ctx context.Context, p remote.Picture, a *status.App) []string
	logs(ctx context.Context, p remote.Picture, a *status.App, tail *remote.LogTail) []string
	do(ctx context.Context, a explain.Action, seen remote.Preview) (result, error)
}

// result is what an action has achieved so far.
type result struct {
	remote.Outcome
	after  remote.Picture                       // the first picture after the action
	sequel func(*status.Document) remote.Sequel // says whether the action has lasted
}

// Remote is a real cluster.
type Remote struct {
	*remote.Watcher
	MayReadLogs bool
}

// Run shows the screen until the person quits or ctx ends.
func Run(ctx context.Context, r Remote, o Options) error {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	program := tea.NewProgram(newModel(ctx, r, o), tea.WithContext(ctx), tea.WithoutSignalHandler(), tea.WithFPS(20))
	watching.Go(func() {
		r.Watch(ctx, func(p remote.Picture, news bool) time.Duration {
			program.Send(pictureMsg{p, news})
			return time.Second
		})
	})
	if _, err := program.Run(); ctx.Err() == nil && !errors.Is(err, tea.ErrInterrupted) {
		return err
	}
	return nil
}

func (r Remote) why(ctx context.Context, p remote.Picture, a *status.App) []string {
	why, events := explain.WhyOf(p.Document, a), r.AppEvents(ctx, p, a.Name)
	why.AddLastMove(events.List)
	if r.MayReadLogs {
		why.Excerpts = r.Excerpts(ctx, p.Document, explain.ExcerptsOfWhy(a))
	}
	return strings.Split(strings.TrimSpace(why.Text()+"\n"+events.Missing), "\n")
}

func (r Remote) logs(ctx context.Context, p remote.Picture, a *status.App, tail *remote.LogTail) (lines []string) {
	tail.Update(ctx, r.Client, p.Document, a, true)
	for _, l := range tail.Lines {
		lines = append(lines, fmt.Sprintf("%s %s %s", l.Time.Local().Format(time.TimeOnly), l.Node, l.Text))
	}
	if len(lines) == 0 {
		lines = []string{"the nodes that answer have no lines of this app"}
	}
	return append(lines, tail.Warnings...)
}

func (r Remote) do(ctx context.Context, a explain.Action, seen remote.Preview) (result, error) {
	order, err := r.Confirm(ctx, a, seen.Seal())
	if err != nil {
		return result{}, err
	}
	outcome, err := order.Do(ctx)
	if err != nil {
		return result{}, err
	}
	return result{Outcome: outcome, after: r.Look(ctx, 0), sequel: order.Sequel}, nil
}
