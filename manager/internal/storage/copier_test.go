package storage

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/regent/regent/manager/internal/storage/dircopy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

func TestACommitThatCannotBeCompletedLeavesRoomForANewCopy(t *testing.T) {
	c := newHolder(t).Copier
	journal := filepath.Join(c.node.Dir, "web", "commit.json")
	must(t, os.Mkdir(filepath.Dir(journal), 0o700))
	must(t, os.WriteFile(journal, []byte("damaged"), 0o600))
	judge := func() appdata.Report { return appdata.Report{State: appdata.Fit, Holder: "b@h"} }
	expect := func(want appdata.State) {
		t.Helper()
		if got := c.Look(t.Context(), appdata.CopyReport{}, judge); got.State != want || got.Holder != "b@h" {
			t.Fatalf("got %s with the holder %q, want %s with b@h", got.State, got.Holder, want)
		}
	}
	expect(appdata.Unfit)

	c.attempt = &attempt{} // a look must not wait for this copy
	c.turn <- struct{}{}
	expect(appdata.Unfit)

	must(t, os.Remove(journal))
	c.attempt = nil
	<-c.turn
	expect(appdata.Fit)
}

func TestALookDoesNotWaitForACommit(t *testing.T) {
	h := newHolder(t)
	look := func(found appdata.State) appdata.State {
		return h.Look(t.Context(), h.Report(), func() appdata.Report { return appdata.Report{State: found} }).State
	}
	look(appdata.Fit)
	must(t, h.replace(func() error {
		if got := look(appdata.Unfit); got != appdata.Fit {
			t.Errorf("during the commit, the node is %s", got)
		}
		return nil
	}))
	if got := look(appdata.Unfit); got != appdata.Unfit {
		t.Errorf("after the commit, the node is still %s", got)
	}
}

func TestALongProblemKeepsItsWayOut(t *testing.T) {
	const wayOut = ": this path is too long. Shorten or remove it"
	got := appdata.Shorten("/srv/web: " + strings.Repeat("ü", 500) + wayOut)
	if len(got) > 400 || !utf8.ValidString(got) || !strings.HasPrefix(got, "/srv/web: ") || !strings.HasSuffix(got, wayOut) {
		t.Errorf("got %d bytes: %s", len(got), got)
	}
}

func TestTheRulesLearnOfAStartHere(t *testing.T) {
	c := newHolder(t).Copier
	inUse := func() bool { return c.standby(appdata.Record{}, appdata.Report{}).InUse }
	release, err := c.Hold(t.Context(), "web", nil)
	must(t, err)
	during := inUse()
	release()
	if !during || inUse() {
		t.Errorf("in use during the start: %t, and after the end: %t", during, inUse())
	}
}

func TestOnlyALastCopyNeedsALookAfterItsCommit(t *testing.T) {
	a := &attempt{Copier: newHolder(t).Copier}
	away := errors.New("the store is away")
	a.node.Stamps.Open = func() (Store, error) { return nil, away }
	if err := a.outcome(t.Context(), nil); err != nil {
		t.Errorf("a committed copy has failed: %v", err)
	}
	a.source.Round = appdata.Round{ID: 1, Last: true}
	if err := a.outcome(t.Context(), nil); !errors.Is(err, away) {
		t.Errorf("a last copy without a look: %v", err)
	}
}

func TestAMemberWaitsUntilItsFailingMateHasAnInstant(t *testing.T) {
	web := newHolder(t).Copier
	db := web.node.Of("db")
	web.data.Group = []policy.App{"db", "web"}
	db.configure(web.data)
	web.lastLook.Store(&appdata.Report{State: appdata.Fit})
	db.lastLook.Store(&appdata.Report{State: appdata.Fit})
	check := func(round appdata.Round) error {
		a := &attempt{Copier: web, data: web.data, source: appdata.Source{Round: round}}
		a.mates = a.findMates()
		return a.checkMates()
	}
	db.conclude(t.Context(), dircopy.ErrFull)
	if err := check(appdata.Round{}); !errors.Is(err, appdata.ErrOutOfStep) {
		t.Errorf("beside a mate that lacks room: %v", err)
	}
	if err := check(appdata.Round{ID: 1, Last: true}); err != nil {
		t.Errorf("in the last copy of a move: %v", err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	cancel() // the mate waits no longer than it needs to hurry this member
	again := &attempt{Copier: db, mates: []*Copier{web}, began: time.Hour}
	if _, err := again.awaitMates(ctx, 7); !errors.Is(err, context.Canceled) {
		t.Fatalf("the mate has not waited: %v", err)
	}
	if err := check(appdata.Round{}); err != nil || !web.instants.hurried {
		t.Errorf("when the mate has an instant: %v, hurried: %v", err, web.instants.hurried)
	}
}
