package applying

import (
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

func TestOnlyALostOrderOfCleanupsBarsAStart(t *testing.T) {
	both := []policy.App{"db", "web"}
	for _, c := range []struct {
		name, db, web string
		group         []policy.App
		bars          bool
	}{
		{"the same group", "cleanup: [x]", "with: [db]", both, false},
		{"a removed with", "", "", both, false},
		{"a removed with, and a cleanup", "cleanup: [x]", "", both, true},
		{"a removed with, and a mount", "mount: {device: UUID=1, path: /srv/db}", "", both, true},
		{"an added with", "cleanup: [x]", "with: [db]", nil, false},
	} {
		text := "distributed: [{app: db, nodes: [a@h]}, {app: web, nodes: [a@h]}]\napps: {db: {command: [x], " + c.db + "}, web: {command: [x], " + c.web + "}}"
		files, err := config.Load(func(string) ([]byte, error) { return []byte(text), nil }, "c.yaml")
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		if got := LosesOrder(files, "web", c.group); got != c.bars {
			t.Errorf("%s: got %v", c.name, got)
		}
	}
}
