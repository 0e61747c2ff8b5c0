package workload

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

func TestEndpointsTakeOnlyThePortFromACheck(t *testing.T) {
	var w Workload
	w.def.FloatingIPs = []config.FloatingIP{{Address: netip.MustParsePrefix("10.0.0.9/24")}, {Address: netip.MustParsePrefix("fd00::9/64")}}
	got := w.Endpoints(policy.Check{HTTP: "https://u:p@other.example/x"}, policy.Check{TCP: ":443"}, policy.Check{HTTP: "http://[::1]:8080"}, policy.Check{Exec: []string{"true"}})
	if want := "[10.0.0.9:443 10.0.0.9:8080 [fd00::9]:443 [fd00::9]:8080]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}
