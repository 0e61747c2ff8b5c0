package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/storage/dircopy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

// attempt is the standby's end of one copy.
type attempt struct {
	*Copier
	data     Data
	source   appdata.Source
	began    time.Duration
	mates    []*Copier // see appdata.IsMate
	runsHere bool
	cancel   context.CancelFunc

	onlyPaths bool // the volumes can't be made yet

	received, percent atomic.Int64
	awaitsPackages    atomic.Bool

	shown   appdata.CopyReport // the Copier's lock guards these two
	shownAt time.Time
}

// progressEvery keeps short copies out of the heartbeats.
const progressEvery = 2 * time.Second

func (a *attempt) progress() appdata.CopyReport {
	if a.awaitsPackages.Load() {
		return appdata.CopyReport{Packages: true}
	}
	if a.source.Holder != "" && time.Since(a.shownAt) > progressEvery {
		a.shown = appdata.CopyReport{Running: true, Bytes: a.received.Load(), Percent: int(a.percent.Load())}
		a.shownAt = time.Now()
	}
	return a.shown
}

func (a *attempt) run(ctx context.Context) {
	defer a.cancel()
	if a.runsHere || !async.Send(ctx, a.turn, struct{}{}) {
		a.conclude(ctx, ctx.Err())
		return
	}
	defer func() { <-a.turn }()
	err := a.try(ctx)
	if err != nil || !a.source.Round.Last { // after a last copy, the app waits
		err = errors.Join(err, a.keeper.Tidy(ctx))
		a.searchDatabase(ctx)
		a.conclude(ctx, err)
		return
	}
	a.conclude(ctx, nil)
	_ = a.keeper.Tidy(ctx) // the start or the next copy would meet the same error
}

func (a *attempt) try(ctx context.Context) error {
	if a.source.Round.ID != 0 { // the app may have started or ended a moment ago
		if err := a.node.Stamps.AwaitRecord(ctx, a.app); err != nil {
			return fmt.Errorf("can't read the record of the data: %w", err)
		}
	}
	own, report, err := a.see(ctx)
	switch {
	case err != nil:
		return err
	case a.standby(own.Record, report).IsOvertaken(a.source):
		return appdata.ErrOvertaken
	case a.source.Holder == "":
		return nil
	}
	if err := dircopy.Check(); err != nil {
		return err
	}
	return a.outcome(ctx, a.besidePackages(ctx, a.copyWithVolumes))
}

func (a *attempt) outcome(ctx context.Context, failure error) error {
	if failure == nil && !a.source.Round.Last { // the copy is committed, whatever another look would find
		return nil
	}
	own, report, err := a.see(ctx)
	if err != nil {
		return err
	}
	return a.standby(own.Record, report).Outcome(a.source, failure)
}

func (a *attempt) see(ctx context.Context) (Sight, appdata.Report, error) {
	own, err := a.node.Stamps.See(ctx, a.app, a.data.Dirs)
	return own, appdata.Judge(own.Record, a.node.Self, own.Found), err
}

// copyWithVolumes first fetches the project if its volumes can't be made without it, or without its repair.
func (a *attempt) copyWithVolumes(ctx context.Context) error {
	err := a.data.MakeVolumes(ctx)
	if err != nil && a.data.HasProject {
		a.onlyPaths = true
		err = a.copy(ctx)
		a.onlyPaths = false
		if err == nil {
			err = a.data.MakeVolumes(ctx)
		}
	}
	if err != nil {
		return err
	}
	return a.copy(ctx)
}

// triesMax limits the instants that one attempt fetches. Each has the files in its shadow that have spoiled the one before.
const triesMax = 4

// fetching is what one talk with the holder has brought.
type fetching struct {
	*dircopy.Fetched // nil: nothing
	wanted           choice
	end              offer
	verdict          dircopy.Verdict
	had              appdata.CopyReport // the standby's copy, if it has wished an instant
	blur             string             // why it is no instant
	untold           appdata.GroupLoss  // what the commit sets aside, because the holder has lost it
	keeps            bool               // the standby prefers its last instant to a blurred copy
}

// copy ends with a new instant if it can. Otherwise it keeps the last instant of a database, or commits a blurred copy.
func (a *attempt) copy(ctx context.Context) (failure error) {
	defer func() {
		if failure != nil {
			a.dropInstant()
		}
	}()
	a.mates = a.findMates()
	if err := a.checkMates(); err != nil {
		return err
	}
	var tried policy.Time
	for try := 1; ; try++ {
		got, err := a.fetch(ctx, tried, try == triesMax)
		if errors.Is(err, errAppStarted) && try < triesMax { // a failure would refuse a move that has begun meanwhile
			continue
		}
		if err != nil {
			return err
		}
		tried = got.verdict.At
		isInstant := got.Fetched != nil && got.blur == ""
		if isInstant && tried != 0 {
			muster, err := a.awaitMates(ctx, tried)
			switch {
			case err != nil:
				return err
			case muster == appdata.FetchAgain && try < triesMax:
				continue
			case muster == appdata.FetchAgain:
				return fmt.Errorf("%w, and another member has needed a newer instant %d times in a row", appdata.ErrOutOfStep, triesMax)
			case muster == appdata.Blur:
				a.dropInstant()
				got.blur = a.blurOfMates()
				if got.keeps {
					got.Fetched = nil
				}
			}
		}
		if got.Fetched != nil {
			if err := a.commit(ctx, got); err != nil {
				return err
			}
		}
		if isInstant || tried == 0 || try == triesMax {
			a.noteInstant(got)
			return nil
		}
	}
}

func (a *attempt) noteInstant(got fetching) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if got.blur != "" && a.blur == "" && got.verdict != (dircopy.Verdict{}) {
		a.log.Warn("the node gets no instant of the app's data", "cause", got.blur)
	}
	a.blur = appdata.Shorten(got.blur)
	if got.verdict != (dircopy.Verdict{}) || got.blur == appdata.NoInstants {
		a.pause = got.verdict.Pause
		a.tight = appdata.Shorten(got.verdict.Tight)
	}
	if got.blur != "" || got.verdict.At == 0 {
		a.instants.withoutAt, a.instants.isBlurred = a.node.now(), got.blur != ""
	}
	a.schedule.Backdate(time.Duration(got.verdict.Age))
}

// fetch is one talk with the holder. It wishes an instant that is newer than the one tried.
func (a *attempt) fetch(ctx context.Context, tried policy.Time, isLastTry bool) (got fetching, _ error) {
	conn, err := a.node.dial(ctx, a.source.Holder)
	if err != nil {
		return got, fmt.Errorf("can't reach %s: %w", a.source.Holder, err)
	}
	defer func() { _ = conn.Close() }()
	if err := send(conn, request{App: a.app}); err != nil {
		return got, err
	}
	begin, err := receiveOffer(conn, a.source.Holder)
	if err != nil {
		return got, err
	}
	a.node.learnFragile(a.data.Group, begin.Fragile)
	wanted, targets, err := a.choose(ctx, begin)
	if err != nil || len(targets) == 0 {
		return got, err
	}
	except, err := appdata.ParseExcept(begin.Except)
	if err != nil {
		return got, fmt.Errorf("on %s, %w", a.source.Holder, err)
	}
	for i := range targets {
		targets[i].Except = except
		targets[i].NumericIDs = begin.NumericIDs
	}
	wanted.Except = true
	r := dircopy.Request{
		Targets: targets, Covers: begin.coversOf(wanted), Last: a.source.Round.Last,
		Progress: func(_ int64, percent int) { a.percent.Store(int64(percent)) },
	}
	if begin.Instants && !r.Last && !appdata.AreFinal(begin.Stamps) {
		if err := a.wish(ctx, &r, tried, isLastTry, &got); err != nil {
			return got, err
		}
	}
	if err := send(conn, wanted); err != nil {
		return got, err
	}
	fetched, err := a.keeper.Fetch(ctx, counted{conn, &a.received}, r)
	if blurred, ok := errors.AsType[dircopy.Blurred](err); ok {
		got.blur = blurred.Why
		return got, nil
	}
	if err != nil {
		return got, err
	}
	isBlurred := fetched.Blur != "" || r.Wish == nil && !appdata.AreFinal(begin.Stamps)
	again := request{App: a.app, Blurred: isBlurred && fetched.Database == dircopy.Database{}, Same: !fetched.Changes}
	if err := send(conn, again); err != nil {
		return got, err
	}
	end, err := receiveOffer(conn, a.source.Holder)
	if err != nil {
		return got, err
	}
	_, still, err := a.choose(ctx, end)
	if err != nil {
		return got, err
	}
	if !slices.EqualFunc(targets, still, isSameTarget) {
		return got, errors.New("the directories have changed during the copy")
	}
	own, _, err := a.see(ctx)
	if err != nil {
		return got, err
	}
	got.untold = appdata.UntoldLosses(own.Record, own.Found)
	got.Fetched, got.wanted, got.end, got.blur = fetched, wanted, end, fetched.Blur
	switch {
	case !begin.Instants:
		got.blur = appdata.NoInstants
	case r.Wish != nil || appdata.AreFinal(end.Stamps):
	case r.Last:
		got.blur = "the app has left no final stamp"
	default: // the next try wishes an instant, and finds the files in the stage
		return got, errAppStarted
	}
	if end.Rewritten != "" {
		a.presumeDatabase(&got)
	}
	return got, nil
}

// isSameTarget compares what choose sets.
func isSameTarget(a, b dircopy.Target) bool {
	return a.Path == b.Path && a.Unique == b.Unique && a.OwnStamp == b.OwnStamp && a.Until == b.Until
}

var errAppStarted = errors.New("the app has started during the copy")

// presumeDatabase treats a blurred copy with a file that is rewritten in place like that of a known database.
func (a *attempt) presumeDatabase(got *fetching) {
	got.Database = dircopy.Database{Kind: appdata.Presumed, Path: got.end.Rewritten}
	a.mu.Lock()
	caution := a.caution()
	a.mu.Unlock()
	caution.Database = appdata.Database(got.Database)
	if caution.KeepsInstant(got.had, a.source.Round) {
		a.noteDatabase(got.Database)
		got.Fetched, got.keeps = nil, true
	}
}

// wish adds the wish for an instant to a request.
func (a *attempt) wish(ctx context.Context, r *dircopy.Request, tried policy.Time, isLastTry bool, got *fetching) error {
	_, own, err := a.see(ctx)
	if err != nil {
		return err
	}
	a.mu.Lock()
	keeps := a.caution().KeepsInstant(own.Copy, a.source.Round)
	a.mu.Unlock()
	keeps = keeps || own.Copy.Instant && a.mateKeepsInstant()
	r.Wish = &dircopy.Wish{After: max(tried, own.Copy.Made)}
	if a.source.Round.ID != 0 && tried == 0 {
		r.Wish.Within = policy.Duration(appdata.RoundAge)
	}
	// A standby without an instant commits what it gets, so that the next try has less to fetch.
	r.OnlyInstant = keeps || own.Copy.Instant && !isLastTry
	r.Heard = func(v dircopy.Verdict) error {
		got.verdict, got.keeps, got.had = v, keeps, own.Copy
		if v.At != 0 {
			a.aimAt(v.At)
		} else if keeps {
			return dircopy.Blurred{Why: v.Why}
		}
		return nil
	}
	return nil
}

// choose returns which of the offered directories this node copies, and where to.
func (a *attempt) choose(ctx context.Context, o offer) (wanted choice, targets []dircopy.Target, _ error) {
	own, err := a.node.Stamps.See(ctx, a.app, a.present().Dirs)
	if err != nil {
		return wanted, nil, err
	}
	isLeftOut := func(dir int) bool { return a.onlyPaths && own.Places[dir].Path == "" }
	for i := range own.Found {
		if isLeftOut(i) {
			own.Found[i].Unreadable = ""
		}
	}
	replacements, err := appdata.Replace(own.Record, a.node.Self, own.Found, o.Stamps)
	if err != nil {
		return wanted, nil, err
	}
	for i, r := range replacements {
		place := own.Places[r.Dir]
		if r.Needless || isLeftOut(r.Dir) || slices.Contains(o.Missing, i) {
			continue
		}
		if place.Path == "" {
			return wanted, nil, fmt.Errorf("the volume %s does not exist", own.Found[r.Dir].Name)
		}
		if err := a.data.Check(place.Path); err != nil {
			return wanted, nil, err
		}
		wanted.Dirs = append(wanted.Dirs, i)
		target := dircopy.Target{Path: place.Path, Unique: r.Unique, OwnStamp: r.OwnStamp, Until: r.Until}
		if until := a.freshUntil.Load(); until != nil && own.Found[r.Dir].Stamp == (appdata.Stamp{}) {
			target.FreshUntil = *until
		}
		targets = append(targets, target)
	}
	return wanted, targets, nil
}

func (a *attempt) commit(ctx context.Context, got fetching) error {
	var texts [][]byte
	for target, i := range got.wanted.Dirs {
		e := got.end.Stamps[i]
		e.Bare = e.Bare || got.Bare[target] // otherwise the copy would seem to have lost its files
		e.Stamp = appdata.Dated(e.Stamp, got.verdict.At, got.blur == "")
		text, err := TextForCopy(e)
		if err != nil {
			return err
		}
		texts = append(texts, text)
	}
	if err := a.checkPackages(ctx); err != nil {
		return err
	}
	// The note comes before a blurred copy, and goes only after a better one.
	isAtRisk := got.blur != "" && got.Database != dircopy.Database{}
	if isAtRisk {
		if err := a.keeper.NoteDatabase(got.Database); err != nil {
			return err
		}
	}
	err := a.replace(func() error {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		err := got.Commit(FileName(a.app), texts)
		a.recovered.Store(err == nil)
		if err == nil {
			a.noteDatabase(got.Database)
		}
		return err
	})
	if err != nil {
		return err
	}
	if len(got.untold) > 0 {
		a.node.Stamps.Lost(a.app, 0, got.untold) // no start belongs to this loss
	}
	if !isAtRisk {
		_ = a.keeper.NoteDatabase(dircopy.Database{}) // an old note is only too careful
	}
	a.mu.Lock()
	a.made, a.stuck = policy.TimeOf(time.Now()), nil
	a.mu.Unlock()
	a.wake()
	return nil
}

func (a *attempt) noteDatabase(found dircopy.Database) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.database, a.searched = appdata.Database{Kind: string(found.Kind), Path: appdata.Shorten(found.Path)}, true
}

// searchDatabase is for a standby that has got no copy since its boot, or since the app has left it.
func (a *attempt) searchDatabase(ctx context.Context) {
	a.mu.Lock()
	searched := a.searched
	a.mu.Unlock()
	if searched {
		return
	}
	own, report, err := a.see(ctx)
	if err != nil || report.Holds {
		return
	}
	found := a.keeper.NotedDatabase()
	for _, place := range own.Places {
		if place.Info == nil || found.Kind != "" {
			continue
		}
		if found, err = dircopy.FindDatabase(ctx, place.Path, a.data.Except); err != nil {
			return
		}
	}
	a.noteDatabase(found)
}

// counted counts the bytes that it reads.
type counted struct {
	io.ReadWriter
	bytes *atomic.Int64
}

func (c counted) Read(p []byte) (int, error) {
	n, err := c.ReadWriter.Read(p)
	c.bytes.Add(int64(n))
	return n, err
}
