package model_test

import (
	"testing"

	"github.com/regent/regent/tests/model"
	"github.com/regent/regent/tests/model/local"
)

// The correct protocol never runs a local and a distributed copy at once. Each flawed variant does.
func TestNoLocalCopyRunsBesideADistributedOne(t *testing.T) {
	holds(t, &local.Model{})
	for _, flaw := range []local.Flaw{local.StartsUnread, local.ClaimsUnread, local.ExpiryCounts} {
		if v := model.Explore(&local.Model{Flaw: flaw}); v.Broken == "" {
			t.Errorf("%s: expected two copies: %v", flaw, v)
		}
	}
}
