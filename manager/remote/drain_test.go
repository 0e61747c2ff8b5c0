package remote

import (
	"strings"
	"testing"

	"github.com/regent/regent/policy/status"
)

func TestDrainOfASilentNodePromisesNothingAboutLocalApps(t *testing.T) {
	doc := &status.Document{Nodes: []status.Node{{Name: "n3@h", State: status.NodeDown}}, Apps: []status.App{{Name: "agent"}}}
	if text := drainedText(doc, doc, "n3@h"); !strings.Contains(text, "its local apps run until it is back") {
		t.Error(text)
	}
}
