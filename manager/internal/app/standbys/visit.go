package standbys

import (
	"cmp"
	"context"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/standby/rehearsal"
	"github.com/regent/regent/policy/status"
)

// The standby's part of a rehearsal.

// diskMax is how long a look at programs or data may take.
const diskMax = 10 * time.Second

// answerTo returns the name of the standby's mark.
func answerTo(token string) string { return token + "-seen" }

// marks calls do() with the mark of each member, and returns the first result that is not empty. A disk that hangs is such a result.
func (s *Standbys) marks(ctx context.Context, group []policy.App, name string, do func(storage.Mark) string) string {
	return cmp.Or(async.Map(s.members(group), func(m member) string {
		mark, result := storage.Mark{App: m.Name, Name: name, Dirs: m.MayBeCopies()}, ""
		if len(mark.Dirs) > 0 && !async.ReceiveWithin(ctx, async.Go(func() { result = do(mark) }), diskMax) {
			return mark.Dirs[0].Name
		}
		return result
	})...)
}

// answerMark is a step of its own, so that no copy has the time to carry a mark in either direction.
func (s *Standbys) answerMark(ctx context.Context, group []policy.App, token string) (found rehearsal.Inspection) {
	found.Copy = s.marks(ctx, group, token, func(owners storage.Mark) string {
		lacking, own := owners.Lacking(ctx), owners
		if own.Name = answerTo(token); lacking == "" {
			own.Put(ctx)
		}
		return lacking
	})
	return found
}

// examine also renews the fingerprints.
func (s *Standbys) examine(ctx context.Context, group []policy.App) rehearsal.Inspection {
	s.fingerprint(ctx, group)
	found := rehearsal.Inspection{Checked: s.checked(group)}
	if err := s.Apps.CheckTakeover(group); err != nil {
		found.Problem = err.Error()
	}
	return found
}

func (s *Standbys) fingerprint(ctx context.Context, group []policy.App) {
	look := func(_ int, app policy.App) {
		s.Apps.Fingerprint(app)
		s.reportSettings(s.life, app)
		s.Apps.RemarkStorage(app)
	}
	async.ReceiveWithin(ctx, async.Go(func() { async.Each(group, look) }), diskMax)
}

func (s *Standbys) checked(group []policy.App) (withHealthCheck []policy.App) {
	for _, m := range s.members(group) {
		if m.Checks.Health.IsSet() {
			withHealthCheck = append(withHealthCheck, m.Name)
		}
	}
	return withHealthCheck
}

func (s *Standbys) startOnTrial(ctx context.Context, group []policy.App, despiteDrain bool) error {
	if !s.await(ctx, newsMax, func(d *status.Document) bool { return cmp.Or(d.FindApp(group[0]), &status.App{}).Rehearsing }) {
		return service.Errorf(service.CodeRefused, "%s has not heard that the owner leads a rehearsal", s.Self)
	}
	return s.Agent.Call(ctx, machine.Command{Verb: machine.VerbTakeover, App: group[0], Trial: true, DespiteDrain: despiteDrain})
}
