package repair

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/node"
)

// world is what the voter a@h finds in one round. In the zero value, b@h leads and all is well.
type world struct {
	after                time.Duration // since the round before
	leader               node.Name     // "none": there is no leader
	alone, damagedLogs   bool
	noDirectory, noMark  bool
	disconnected         bool
	incomplete           []node.Name
	comparison           Comparison
	refetchErr           error
	actions, fault       string // what the voter should do and show
	avoidsLeading, found bool   // found: FilesChecked reports removed files
}

// play gives the rounds to a new State, as a voter does.
func play(t *testing.T, rounds []world) {
	t.Helper()
	s, now := New("a@h", rounds[0].alone), time.Unix(1e9, 0)
	for i, w := range rounds {
		now = now.Add(w.after)
		found := s.FilesChecked(w.noDirectory, w.noMark, now)
		var action Action
		switch {
		case w.damagedLogs:
			action = s.LogsDamaged(now)
		case w.alone:
			action = s.Alone()
		default:
			action = s.Look(map[node.Name]node.Name{"": "b@h", "a@h": "a@h", "c@h": "c@h"}[w.leader], !w.disconnected, now)
		}
		var done []string
		for action != Rest {
			done = append(done, string(action))
			next := Rest
			switch action {
			case Compare:
				next = s.Compared(w.comparison, now)
			case AskVoters:
				next = s.Asked(w.incomplete, now)
			case Refetch, RefetchLogs:
				s.Refetched(w.refetchErr, now)
			case Reopen:
				s.Reopened()
			}
			action = next
		}
		if got := strings.Join(done, ", "); got != w.actions || s.Fault != w.fault || s.AvoidsLeading() != w.avoidsLeading || found != w.found {
			t.Fatalf("round %d: does %q, shows %q, avoids leading: %t, finds removed files: %t\nwant %+v", i+1, got, s.Fault, s.AvoidsLeading(), found, w)
		}
	}
}

const (
	lostK    = "damaged, it has lost k"
	noFiles  = "damaged, somebody has removed its files"
	noLog    = "damaged, a raft snapshot can't be read"
	waitForC = "; this node fetches it again when these voters are up and complete: c@h"
	repairs  = "ask voters, compare, refetch"
)

var (
	lost      = Comparison{Lost: "k"}
	cIsDown   = []node.Name{"c@h"}
	findsLoss = world{comparison: lost, actions: "compare", fault: lostK, avoidsLeading: true}
)

func playAll(t *testing.T, table map[string][]world) {
	for name, rounds := range table {
		t.Run(name, func(t *testing.T) { play(t, rounds) })
	}
}

func TestCopyIsCompared(t *testing.T) {
	playAll(t, map[string][]world{
		"once a minute": {
			{actions: "compare"},
			{after: 59 * time.Second},
			{after: time.Second, actions: "compare"},
		},
		"after an election":     {{actions: "compare"}, {leader: "c@h", actions: "compare"}},
		"not by the leader":     {{leader: "a@h"}},
		"not by a single voter": {{alone: true}},
		"not after the other voters have left": {
			{damagedLogs: true, incomplete: cIsDown, actions: "ask voters", fault: noLog + waitForC},
			{alone: true, fault: noLog},
		},
		"the leader has lost records": {
			{comparison: Comparison{LeaderLost: "k"}, actions: "compare, lead", fault: notCompared},
			{fault: notCompared},
			{after: time.Second, actions: "compare"},
		},
	})
}

func TestDamagedCopyIsFetchedAgain(t *testing.T) {
	unreadable := Comparison{Unreadable: errors.New("bad checksum")}
	playAll(t, map[string][]world{
		"it has lost records": {
			findsLoss,
			{fault: lostK, avoidsLeading: true},
			{after: time.Second, comparison: lost, actions: repairs, fault: notCompared},
			{after: time.Second, actions: "compare"},
		},
		"it can't be read": {
			{comparison: unreadable, actions: "compare", fault: "damaged, bad checksum", avoidsLeading: true},
			{after: time.Second, comparison: unreadable, actions: repairs, fault: notCompared},
		},
		"a log can't be read": {
			{damagedLogs: true, actions: "ask voters, refetch logs", fault: notCompared},
		},
		"its marker is removed": {
			{noMark: true, found: true, actions: "ask voters, refetch", fault: notCompared},
		},
		"a directory is missing twice in a row": {
			{noDirectory: true, actions: "compare"},
			{},
			{noDirectory: true},
			{noDirectory: true, found: true, actions: "ask voters, refetch", fault: notCompared},
		},
	})
}

func TestLastGoodCopyIsNeverDeleted(t *testing.T) {
	playAll(t, map[string][]world{
		"another voter is incomplete": {
			findsLoss,
			{after: time.Hour, comparison: lost, incomplete: cIsDown, actions: "ask voters", fault: lostK + waitForC, avoidsLeading: true},
		},
		"only this copy has some records": {
			findsLoss,
			{after: time.Hour, comparison: Comparison{Lost: "k", LeaderLost: "l"}, actions: "ask voters, compare", fault: lostK, avoidsLeading: true},
		},
		"a new leader lacks the same records": {findsLoss, {leader: "c@h", actions: "ask voters, compare"}},
		"this voter leads":                    {findsLoss, {after: time.Hour, leader: "a@h", comparison: lost, fault: lostK, avoidsLeading: true}},
		"a log is damaged, and another voter is incomplete": {
			{damagedLogs: true, incomplete: cIsDown, actions: "ask voters", fault: noLog + waitForC},
			{damagedLogs: true, fault: noLog + waitForC},
		},
		"two voters have lost files": {
			{noMark: true, found: true, incomplete: cIsDown, actions: "ask voters", fault: noFiles + waitForC, avoidsLeading: true},
			{after: removedMax, incomplete: cIsDown, actions: "ask voters", fault: noFiles + waitForC, avoidsLeading: true},
			{after: time.Second, incomplete: cIsDown, disconnected: true, actions: "ask voters", fault: noFiles + waitForC, avoidsLeading: true},
			{incomplete: cIsDown, actions: "reopen", fault: notCompared},
		},
	})
	if s := New("a@h", false); s.MayDelete(cIsDown) || !s.MayDelete(nil) {
		t.Error("the last check before a deletion is wrong")
	}
}

func TestDamagedCopyLeadsOnlyIfNoOtherDoes(t *testing.T) {
	playAll(t, map[string][]world{
		"no leader":              {findsLoss, {leader: "none", incomplete: cIsDown, actions: "ask voters", fault: lostK + waitForC}},
		"a leader without files": {{leader: "a@h", noMark: true, found: true, actions: "hand over", fault: noFiles, avoidsLeading: true}},
	})
}

func TestRefetchesAreRare(t *testing.T) {
	const again, failed = lostK + ", soon after it was copied again: check the disk", lostK + "; the repair failed, and this node tries again: full"
	repaired := world{after: time.Second, comparison: lost, actions: repairs, fault: notCompared}
	findsLossAgain := findsLoss
	findsLossAgain.after = time.Second
	twice := []world{findsLoss, repaired, findsLossAgain}
	playAll(t, map[string][]world{
		"after a success": slices.Concat(twice, []world{
			{after: refetchEvery - 2*time.Second, comparison: lost, actions: "ask voters, compare", fault: again, avoidsLeading: true},
			repaired,
		}),
		"after a failure": {
			findsLoss,
			{after: time.Second, comparison: lost, refetchErr: errors.New("full"), actions: repairs, fault: lostK, avoidsLeading: true},
			{after: refetchRetry - time.Second, comparison: lost, actions: "ask voters, compare", fault: failed, avoidsLeading: true},
			repaired,
		},
		"logs have their own pause": slices.Concat(twice, []world{
			{after: time.Second, damagedLogs: true, actions: "ask voters, refetch logs", fault: notCompared},
		}),
	})
}
