package voter

import "testing"

func TestOnlyAnAddressThatTheMachineHadIsLost(t *testing.T) {
	had := ownHosts{}
	for _, step := range []struct{ what, named, own, lost string }{
		{"at first", "10.0.0.1", "10.0.0.1", ""},
		{"DHCP gives another address", "10.0.0.1", "10.0.0.21", "10.0.0.1"},
		{"DNS follows", "10.0.0.21", "10.0.0.21", ""},
		{"Debian's entry for the own name", "127.0.1.1", "10.0.0.21", ""},
	} {
		if got := had.lost(map[string][]string{"a": {step.named}, "nat": {"192.0.2.1"}}, []string{step.own}); got != step.lost {
			t.Errorf("%s: got %q, want %q", step.what, got, step.lost)
		}
	}
}
