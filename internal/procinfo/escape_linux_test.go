package procinfo

import "testing"

func TestBlindNodeKnowsIt(t *testing.T) {
	if !isBlind(true, 1000, "/run") || !isBlind(true, 0, "") || isBlind(true, 0, "/run") || isBlind(false, 1000, "") {
		t.Error("only a node beside logind is blind, and only without root or cgroups")
	}
}
