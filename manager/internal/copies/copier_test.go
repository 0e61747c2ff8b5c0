package copies

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/regent/regent/internal/policy/copying"
	"github.com/regent/regent/internal/policy/stamp"
)

func TestACommitThatCannotBeCompletedLeavesRoomForANewCopy(t *testing.T) {
	c := newHolder(t).Copier
	journal := filepath.Join(c.node.Dir, "web", "commit.json")
	must(t, os.Mkdir(filepath.Dir(journal), 0o700))
	must(t, os.WriteFile(journal, []byte("damaged"), 0o600))
	judge := func() stamp.Report { return stamp.Report{State: stamp.Fit, Holder: "b@h"} }
	expect := func(want stamp.State) {
		t.Helper()
		if got := c.Look(t.Context(), copying.Report{}, judge); got.State != want || got.Holder != "b@h" {
			t.Fatalf("got %s with the holder %q, want %s with b@h", got.State, got.Holder, want)
		}
	}
	expect(stamp.Unfit)

	c.attempt = &attempt{} // a look must not wait for this copy
	c.turn <- struct{}{}
	expect(stamp.Unfit)

	must(t, os.Remove(journal))
	c.attempt = nil
	<-c.turn
	expect(stamp.Fit)
}

func TestALookDoesNotWaitForACommit(t *testing.T) {
	h := newHolder(t)
	look := func(found stamp.State) stamp.State {
		return h.Look(t.Context(), h.Report(), func() stamp.Report { return stamp.Report{State: found} }).State
	}
	look(stamp.Fit)
	must(t, h.replace(func() error {
		if got := look(stamp.Unfit); got != stamp.Fit {
			t.Errorf("during the commit, the node is %s", got)
		}
		return nil
	}))
	if got := look(stamp.Unfit); got != stamp.Unfit {
		t.Errorf("after the commit, the node is still %s", got)
	}
}
