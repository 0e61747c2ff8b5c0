package workload

import (
	"testing"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy/config"
)

func TestAnAppInGoCannotAskForAPause(t *testing.T) {
	for keys, want := range map[string]string{
		"":                 "",
		", copy_pause: 0s": "",
		", copy_pause: 1s": "", // the default
		", copy_pause: 2s": "app db is written in Go, so it can't be paused. Remove its key copy_pause",
	} {
		text := "apps: {db: {nodes: [n@a, n@b], data: /srv/db, copy_every: 1m" + keys + "}}"
		c, err := config.Load(func(string) ([]byte, error) { return []byte(text), nil }, "c.yaml")
		if err != nil {
			t.Fatal(err)
		}
		app, _ := c.App("db")
		got := ""
		if err := Of(Definition{App: *app, Config: c, InGo: func() run.Application { return nil }}).Refusal(); err != nil {
			got = err.Error()
		}
		if got != want {
			t.Errorf("%s: got the refusal %q, want %q", text, got, want)
		}
	}
}
