package requests

import (
	"strings"
	"testing"

	"github.com/regent/regent/policy/status"
)

func TestAViewerSeesNoArguments(t *testing.T) {
	d := status.Document{Singletons: []status.App{{Singleton: true, Candidates: []status.Candidate{{Command: "worker --token=secret"}}}}}
	if got := WithoutArguments(d).Singletons[0].Candidates[0].Command; got != "worker…" || !strings.Contains(d.Singletons[0].Candidates[0].Command, "secret") {
		t.Errorf("the viewer sees %q, and the others %q", got, d.Singletons[0].Candidates[0].Command)
	}
}
