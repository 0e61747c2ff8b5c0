package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestACommandIsNotGivenAsTheCauseOfARefusal(t *testing.T) {
	files, err := Load(func(string) ([]byte, error) { return []byte(`apps: {f3: {command: [sleep, "1005"]}}`), nil }, "c.yaml")
	if err != nil {
		t.Fatal(err)
	}
	before := *files
	before.Apps = nil
	running := Running{Config: &before, Check: func(App) error { return fmt.Errorf("%w: not a directory", ErrMachine) }}
	got := PlanReload(running, files).Changes
	if len(got) != 1 || got[0].Effect != Unusable || got[0].Detail != "" || !strings.Contains(got[0].Advice, "not a directory") {
		t.Errorf("got %+v", got)
	}
}
