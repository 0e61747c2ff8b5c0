package support

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

func TestEventsOfNewerNodesKeepNoFreeText(t *testing.T) {
	var events []audit.Event
	const text = `[{"schema":2,"type":"new_kind","app":"web","detail":"SECRET","output":"SECRET"}, {"type":"command","detail":"rpc n@h f SECRET"}]`
	if err := json.Unmarshal([]byte(text), &events); err != nil {
		t.Fatal(err)
	}
	got, err := json.Marshal(Events(events))
	if err != nil || strings.Contains(string(got), "SECRET") || !strings.Contains(string(got), `"app":"web"`) || !strings.Contains(string(got), "rpc (removed)") {
		t.Errorf("%s, %v", got, err)
	}
}

func TestOnlyKnownRemarksKeepTheirText(t *testing.T) {
	remarks := status.Remarks{{Kind: trouble.Mount, Text: "srv.mount"}, {Kind: "newer", Text: "SECRET"}}
	if got := Status(&status.Document{Nodes: []status.Node{{Remarks: remarks}}}).Nodes[0].Remarks; got[0] != remarks[0] || got[1].Text != Removed {
		t.Error(got)
	}
}

func TestURLsLoseTheirSecrets(t *testing.T) {
	for _, u := range []string{
		"nats://u:SECRET@h:1", "nats://SECRET@h", "nats://u:1/SECRET@h", "nats://u:p@SECRET/x@h", "u:SECRET@h:1", "nats://h:1,nats://u:SECRET@i:1",
	} {
		a := Archive{Secrets: LoginsIn(u)}
		if got := onlyHost(u) + a.clean("can't reach "+u); strings.Contains(got, "SECRET") {
			t.Errorf("%s: %s", u, got)
		}
	}
}
