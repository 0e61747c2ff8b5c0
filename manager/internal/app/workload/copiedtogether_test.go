package workload

import (
	"fmt"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

func TestAGroupSharesItsInstantsAndItsLeastPause(t *testing.T) {
	const text = `apps:
  web: {command: [x], nodes: [n@a, n@b], data: /srv/web, copy_every: 1m}
  db: {command: [x], with: [web], data: /srv/db, copy_every: 1m, copy_pause: 300ms}
  cache: {command: [x], with: [web], data: /srv/cache}
  dump: {command: [x], with: [web], schedule: "@daily", data: /srv/dump, copy_every: 1m, copy_pause: 0s}`
	c, err := config.Load(func(string) ([]byte, error) { return []byte(text), nil }, "c.yaml")
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[policy.App]string{"web": "[db web] 300ms", "db": "[db web] 300ms", "dump": "[dump] 0s"} {
		app, _ := c.App(name)
		if got := fmt.Sprint(Definition{App: *app, Config: c}.copiedTogether()); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}
