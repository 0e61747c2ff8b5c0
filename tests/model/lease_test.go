package model_test

import (
	"testing"

	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/model"
	"github.com/regent/regent/tests/model/lease"
)

// The app never runs twice, provided that a node kills its app before other nodes may expire its
// session.
func TestLease(t *testing.T) {
	for _, c := range []struct {
		name  string
		large bool
		model lease.Model
	}{
		{"nothing goes wrong", false, lease.Model{Fence: 1, Expire: 2}},
		{"a fault", false, lease.Model{Fence: 1, Expire: 2, Budget: lease.Budget{Faults: 1}}},
		{"a stuck app and a watchdog", false, lease.Model{Fence: 1, Reset: 1, Expire: 2}},
		{"a cleanup", false, lease.Model{Fence: 1, Cleanup: 1, Expire: 2}},
		{"a cleanup and a fault", true, lease.Model{Fence: 1, Cleanup: 1, Expire: 2, Budget: lease.Budget{Faults: 1}}},
		{"a slow request", true, lease.Model{Fence: 1, Expire: 2, Budget: lease.Budget{Slow: 1}}},
		{"a fault and a slow request", true, lease.Model{Fence: 1, Expire: 2, Budget: lease.Budget{Faults: 1, Slow: 1}}},
		{"a longer lease", true, lease.Model{Fence: 2, Expire: 3, Budget: lease.Budget{Faults: 1}}},
		{"a longer lease and a slow request", true, lease.Model{Fence: 2, Expire: 3, Budget: lease.Budget{Slow: 1}}},
	} {
		if !c.large || *everything {
			t.Run(c.name, func(t *testing.T) { holds(t, &c.model) })
		}
	}
}

// Each deliberate flaw in the lease protocol must lead to two running instances.
func TestLeaseFlaws(t *testing.T) {
	scope.Slow(t)
	for _, c := range []struct {
		name  string
		model lease.Model
	}{
		{"the deadline is not before the expiry", lease.Model{Fence: 2, Expire: 2}},
		{"the deadline is after the expiry", lease.Model{Fence: 2, Expire: 1}},
		{"the lease has no time for the cleanup", lease.Model{Fence: 1, Cleanup: 2, Expire: 2}},
		{"", lease.Model{Flaw: lease.FenceFromAnswer}},
		{"", lease.Model{Flaw: lease.NoFence}},
		{"the reset is after the expiry", lease.Model{Fence: 1, Reset: 2, Expire: 2}},
		{"", lease.Model{Flaw: lease.RestartFeeds, Reset: 1}},
		{"", lease.Model{Flaw: lease.NoWarden, Budget: lease.Budget{Faults: 1}}},
		{"", lease.Model{Flaw: lease.HostStandsStill, Budget: lease.Budget{Faults: 1}}},
		{"", lease.Model{Flaw: lease.ExpireOverwrites}},
		{"", lease.Model{Flaw: lease.RefusalCounts}},
		{"", lease.Model{Flaw: lease.StoreExpires}},
		{"", lease.Model{Flaw: lease.ClaimOverwrites}},
		{"", lease.Model{Flaw: lease.UnknownCounts, Budget: lease.Budget{Slow: 2}}},
		{"", lease.Model{Flaw: lease.OldClaimCounts}},
		{"", lease.Model{Flaw: lease.StoreLosesClaim}},
	} {
		if c.model.Flaw != lease.NoFlaw {
			c.name, c.model.Fence, c.model.Expire = string(c.model.Flaw), 1, 2
		}
		t.Run(c.name, func(t *testing.T) {
			v := model.Explore(&c.model)
			if v.Broken == "" {
				t.Errorf("expected two instances: %v", v)
			}
			t.Log(v)
		})
	}
}
