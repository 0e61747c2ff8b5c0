package workload

import (
	"testing"

	"github.com/regent/regent/policy/config"
)

func TestAMissingAnnounceIsNamedButFailsNoStart(t *testing.T) {
	app := config.App{Name: "web", Announce: config.Announce{Command: []string{"/no/such/program"}}}
	problems := Of(Definition{App: app, Config: &config.Config{Apps: []config.App{app}}}).Problems()
	if problems.Err() == nil {
		t.Error("a standby would not name the missing program")
	}
	if err := problems.OfStart().Err(); err != nil {
		t.Errorf("the start would fail: %v", err)
	}
}
