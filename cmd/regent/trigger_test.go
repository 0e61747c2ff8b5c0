package main

import (
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/output"
	"github.com/regent/regent/tests/kit/scope"
)

func TestWaitForARunEndsWhenItsJobIsRemoved(t *testing.T) {
	scope.Slow(t)
	const dump = "apps: {dump: {schedule: '0 3 * * *', with: [web]}}\n"
	tell(t, "remote_apply: true\n"+webOnThree+dump, func(s *story) {
		var out output.Buffer
		var code int
		var waiting sync.WaitGroup
		waiting.Go(func() {
			code = Main(s.Context(), strings.Fields("trigger dump --wait --timeout 30s"), strings.NewReader(""), &out, &out)
		})
		time.Sleep(2 * time.Second)
		s.does("apply --yes "+s.drafts(dump, ""), 0)
		if waiting.Wait(); code != 1 || !strings.Contains(out.String(), "was interrupted") {
			s.t.Errorf("exit code %d:\n%s", code, &out)
		}
		s.runs("web", "n1@h")
	})
}
