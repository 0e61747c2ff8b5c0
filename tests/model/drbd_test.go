package model_test

import (
	"testing"

	"github.com/regent/regent/tests/model"
	"github.com/regent/regent/tests/model/drbd"
)

func TestDRBDLosesNoWrite(t *testing.T) {
	m := drbd.Model{Faults: 2}
	if *everything {
		m.Faults = 4
	}
	holds(t, &m)
}

// Each flaw and each limit has the least number of faults that shows it.
func TestDRBDFlawsAndLimitsAreFound(t *testing.T) {
	for _, m := range []drbd.Model{
		{Faults: 1, Flaw: drbd.NoPromoteWrite},
		{Faults: 1, Flaw: drbd.StandbyUpdates},
		{Faults: 1, Flaw: drbd.NoHandOver},
		{Faults: 1, Flaw: drbd.NoCompare},
		{Faults: 2, Flaw: drbd.NoAttachments},
		{Faults: 2, Flaw: drbd.NoName},
		{Faults: 2, Flaw: drbd.TrustsOldDisk},
		{Faults: 2, Flaw: drbd.AlwaysAhead},
		{Faults: 2, Flaw: drbd.NeverAhead},
		{Faults: 2, Flaw: drbd.NoFenceWrite},
		{Faults: 2, Flaw: drbd.SkipsSameWrite},
		{Faults: 2, Flaw: drbd.IgnoresPeerRole},
		{Faults: 2, Flaw: drbd.OffersAlways},
		{Faults: 2, Flaw: drbd.ResumesFirst},
		{Faults: 2, Flaw: drbd.NeverDiscards},
		{Faults: 2, Flaw: drbd.FormerUpdates},
		{Faults: 3, Flaw: drbd.UnprovedUpdates},
		{Faults: 2, Flaw: drbd.NoSecondTry},
		{Faults: 3, Flaw: drbd.NoResyncMark},
		{Faults: 3, Flaw: drbd.NoResyncHandler},
		{Faults: 3, Flaw: drbd.StaysConnected},
		{Faults: 4, Flaw: drbd.ForgetsResync},
		{Faults: 2, Limit: drbd.Disconnect},
		{Faults: 2, Limit: drbd.AttachToPrimary},
		{Faults: 2, Limit: drbd.BothDisks},
		{Faults: 2, Limit: drbd.EarlyAck},
		{Faults: 3, Limit: drbd.OldPeer},
		{Faults: 3, Limit: drbd.FormerPrimary},
		{Faults: 4, Limit: drbd.LastCopy},
	} {
		t.Run(string(m.Flaw)+string(m.Limit), func(t *testing.T) {
			if m.Faults > 1 && !*everything {
				t.Skip("runs in make model")
			}
			v := model.Explore(&m)
			if v.Holds() {
				t.Error("expected a broken rule, or a cluster that is stuck")
			}
			t.Log(v)
		})
	}
}
