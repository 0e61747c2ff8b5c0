package main

import (
	"testing"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func TestAnOrderThatNeedsConsentAvoidsAnOlderNode(t *testing.T) {
	doc := &status.Document{Node: "a@h", Nodes: []status.Node{
		{Name: "a@h", State: status.NodeUp, Version: "0.5.0"},
		{Name: "b@h", State: status.NodeDown, Version: "0.6.0"},
		{Name: "c@h", State: status.NodeUp, Version: "0.6.0"},
	}}
	for verb, want := range map[string]node.Name{service.VerbResume: "c@h", service.VerbUndrain: "c@h", service.VerbPause: "a@h"} {
		if got := nodeForOrder(doc, verb, "0.6.0"); got != want {
			t.Errorf("%s goes to %s, want %s", verb, got, want)
		}
	}
	if got := nodeForOrder(doc, service.VerbResume, "0.7.0"); got != "a@h" {
		t.Errorf("without a node of this version, the order goes to %s", got)
	}
}
