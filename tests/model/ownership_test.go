package model_test

import (
	"testing"

	"github.com/regent/regent/tests/model"
	"github.com/regent/regent/tests/model/ownership"
)

type (
	cluster = ownership.Model
	budget  = ownership.Budget
)

// The protocol breaks no invariant, and the cluster always recovers from any faults within the budget.
func TestOwnership(t *testing.T) {
	for _, c := range []struct {
		name  string
		large bool
		model cluster
	}{
		{"first start", false, cluster{Nodes: 2, Fresh: true, Budget: budget{Faults: 2, Slow: 1, Starts: 3}}},
		{"first start and stop", false, cluster{Nodes: 2, Fresh: true, Budget: budget{Faults: 1, Slow: 1, Starts: 3, Stops: 1}}},
		{"first start on three nodes", false, cluster{Nodes: 3, Fresh: true, Budget: budget{Faults: 1, Starts: 4, Stops: 1}}},
		{"slow requests", false, cluster{Nodes: 2, Budget: budget{Faults: 1, Slow: 2, Starts: 2, Stops: 1}}},
		{"two faults on three nodes", false, cluster{Nodes: 3, Budget: budget{Faults: 2, Starts: 1}}},
		{"a node ends", false, cluster{Nodes: 3, Budget: budget{Faults: 1, Slow: 1, Closes: 1}}},
		{"temporary app", false, cluster{Nodes: 3, Temporary: true, Budget: budget{Faults: 1, Slow: 1, Starts: 1, Stops: 1}}},

		{"three faults", true, cluster{Nodes: 2, Budget: budget{Faults: 3, Slow: 2}}},
		{"three faults on three nodes", true, cluster{Nodes: 3, Budget: budget{Faults: 3}}},
		{"stop and start", true, cluster{Nodes: 2, Budget: budget{Faults: 2, Slow: 1, Starts: 2, Stops: 1}}},
		{"stop and start on three nodes", true, cluster{Nodes: 3, Budget: budget{Faults: 2, Slow: 1, Starts: 1, Stops: 1}}},
		{"stop everywhere", true, cluster{Nodes: 3, StopEverywhere: true, Budget: budget{Faults: 2, Starts: 1, Stops: 1}}},
		{"a node ends and the app is started", true, cluster{Nodes: 2, Budget: budget{Faults: 2, Slow: 1, Starts: 2, Closes: 1}}},
		{"a node ends and the app is stopped", true, cluster{Nodes: 3, Budget: budget{Faults: 1, Slow: 1, Stops: 1, Closes: 1}}},
		{"a node ends with two faults", true, cluster{Nodes: 3, Budget: budget{Faults: 2, Slow: 1, Closes: 1}}},
		{"both nodes end", true, cluster{Nodes: 2, Budget: budget{Faults: 2, Slow: 2, Closes: 2}}},
		{"takeover by command", true, cluster{Nodes: 3, AnyTakeover: true, Budget: budget{Faults: 2, Slow: 2}}},
		{"takeover by command, stop and end", true, cluster{Nodes: 2, AnyTakeover: true, Budget: budget{Faults: 2, Slow: 1, Stops: 1, Closes: 1}}},
		{"temporary app on three nodes", true, cluster{Nodes: 3, Temporary: true, Budget: budget{Faults: 2, Slow: 1, Starts: 1}}},
		{"temporary app, everything once", true, cluster{Nodes: 2, Temporary: true, StopEverywhere: true, Budget: budget{Faults: 1, Slow: 1, Starts: 2, Stops: 1, Closes: 1}}},
	} {
		if !c.large || *everything {
			t.Run(c.name, func(t *testing.T) { holds(t, &c.model) })
		}
	}
}

// Each deliberate flaw breaks a rule, or leaves the cluster stuck. Without the flaw the same cluster
// does neither.
func TestOwnershipFlaws(t *testing.T) {
	const stuck = ownership.NoRule
	for _, c := range []struct {
		flaw  ownership.Flaw
		harm  ownership.Rule
		model cluster
	}{
		{ownership.CertifiesBeforeKill, ownership.AtMostOne, cluster{Nodes: 2, Budget: budget{Faults: 1}}},
		{ownership.CertifiesByPid, ownership.AtMostOne, cluster{Nodes: 2, Budget: budget{Faults: 1}}},
		{ownership.CertifiesAnySession, ownership.AtMostOne, cluster{Nodes: 2, Budget: budget{Faults: 1, Starts: 1}}},
		{ownership.ProofOverwrites, ownership.AtMostOne, cluster{Nodes: 2, Budget: budget{Faults: 1, Slow: 1, Starts: 1}}},
		{ownership.SparesNodeProcess, ownership.AtMostOne, cluster{Nodes: 2, Budget: budget{Faults: 1}}},
		{ownership.KillsKnownGroups, ownership.AtMostOne, cluster{Nodes: 2, Budget: budget{Faults: 1}}},
		{ownership.AppOutlivesBoth, ownership.AtMostOne, cluster{Nodes: 2, Budget: budget{Faults: 2}}},
		{ownership.RegistersOverLive, ownership.AtMostOne, cluster{Nodes: 2, Budget: budget{Faults: 1}}},
		{ownership.EndedByName, ownership.AtMostOne, cluster{Nodes: 2, Budget: budget{Faults: 1}}},
		{ownership.ReplacedIsNotEnded, stuck, cluster{Nodes: 2, Budget: budget{Faults: 1}}},
		{ownership.ExpiryNeedsSession, stuck, cluster{Nodes: 1, Budget: budget{Faults: 2, Starts: 1}}},
		{ownership.ReturnStopsFailover, stuck, cluster{Nodes: 2, Budget: budget{Faults: 1}}},
		{ownership.StartWaitsForTimeout, stuck, cluster{Nodes: 2, NoFailover: true, Budget: budget{Faults: 1, Starts: 1, Stops: 1}}},

		{ownership.UnknownClaimCounts, ownership.AtMostOne, cluster{Nodes: 2, Budget: budget{Slow: 1}}},
		{ownership.StartsAfterFence, ownership.AtMostOne, cluster{Nodes: 2, Budget: budget{Faults: 1}}},
		{ownership.StartsAfterClose, ownership.AtMostOne, cluster{Nodes: 2, Budget: budget{Closes: 1}}},
		{ownership.ClosesBeforeGone, ownership.AtMostOne, cluster{Nodes: 2, Budget: budget{Closes: 1}}},
		{ownership.ClaimOverwrites, ownership.AtMostOne, cluster{Nodes: 2, Budget: budget{Slow: 1}}},
		{ownership.OwnClaimIsForeign, stuck, cluster{Nodes: 2, Budget: budget{Slow: 1}}},
		{ownership.TrustsReadClaim, stuck, cluster{Nodes: 2, Budget: budget{Slow: 2}}},

		{ownership.ReleaseOverwrites, ownership.AtMostOne, cluster{Nodes: 2, Budget: budget{Slow: 1}}},
		{ownership.ReleasesBeforeGone, ownership.AtMostOne, cluster{Nodes: 2}},
		{ownership.RestartsAfterRelease, ownership.AtMostOne, cluster{Nodes: 2, Budget: budget{Slow: 1}}},
		{ownership.StartsOnStopping, ownership.AtMostOne, cluster{Nodes: 2}},
		{ownership.StartsOnRelease, ownership.AtMostOne, cluster{Nodes: 3, Budget: budget{Faults: 1}}},
		{ownership.StartsOnAsk, ownership.AtMostOne, cluster{Nodes: 3}},
		{ownership.DeadNextStays, stuck, cluster{Nodes: 2, Budget: budget{Faults: 1}}},
		{ownership.OwnNextStays, stuck, cluster{Nodes: 2, Budget: budget{Faults: 1}}},
		{ownership.ClaimKeepsNext, stuck, cluster{Nodes: 2}},
		{ownership.IgnoresNext, stuck, cluster{Nodes: 3, Fresh: true, Budget: budget{Faults: 1, Starts: 3}}},

		{ownership.WaitsForDead, stuck, cluster{Nodes: 2, Fresh: true, Budget: budget{Faults: 1, Starts: 1}}},
		{ownership.WaitsForBanned, stuck, cluster{Nodes: 2, Fresh: true, Budget: budget{Faults: 1, Starts: 1}}},
		{ownership.WaitsForFailed, stuck, cluster{Nodes: 2, Budget: budget{Faults: 1, Starts: 1, Stops: 1}}},
		{ownership.WaitsAgain, stuck, cluster{Nodes: 2, Fresh: true, Budget: budget{Faults: 1, Starts: 2}}},
		{ownership.EveryStartWaits, stuck, cluster{Nodes: 3, MustRun: true, Budget: budget{Starts: 1, Stops: 1}}},
		{ownership.ClaimKeepsFirst, stuck, cluster{Nodes: 2, Budget: budget{Starts: 1, Stops: 1}}},
		{ownership.IgnoresNewStart, stuck, cluster{Nodes: 2, Budget: budget{Starts: 1, Stops: 1}}},
		{ownership.StopsInTwoWrites, ownership.ExitIsFinal, cluster{Nodes: 2, Temporary: true, Budget: budget{Faults: 1}}},
		{ownership.ExitCancelsStart, ownership.StartsAreKept, cluster{Nodes: 2, Temporary: true, StopEverywhere: true, Budget: budget{Faults: 1, Starts: 1, Stops: 1}}},
		{ownership.FailureIsWritten, ownership.StartsAreKept, cluster{Nodes: 2, Fresh: true, Budget: budget{Faults: 2, Starts: 2}}},

		// The same flaws break other rules, too.
		{ownership.UnknownClaimCounts, ownership.StartsByClaim, cluster{Nodes: 2, Budget: budget{Slow: 1}}},
		{ownership.StartsAfterFence, ownership.EndedIsGone, cluster{Nodes: 2, Budget: budget{Faults: 1}}},
		{ownership.ClaimOverwrites, ownership.EpochsGrow, cluster{Nodes: 2, Budget: budget{Slow: 2}}},
	} {
		t.Run(string(c.flaw), func(t *testing.T) {
			holds(t, &c.model)
			c.model.Flaw, c.model.Only = c.flaw, c.harm
			v := model.Explore(&c.model)
			if v.Holds() || v.Broken != c.harm.String() {
				t.Errorf("expected that it breaks the rule %d, or is stuck if that is 0: %v", c.harm, v)
			}
			t.Log(v)
		})
	}
}
