package applying

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
)

func TestANodeThatJoinsAListIsChecked(t *testing.T) {
	load := func(nodes string) *config.Config {
		c, err := config.Load(func(string) ([]byte, error) {
			return []byte("apps: {web: {command: [web], nodes: [" + nodes + "]}}"), nil
		}, "c.yaml")
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	cluster, files := load("n@a"), load("n@a, n@b")
	device, program := fmt.Errorf("%w: the device is missing", config.ErrMachine), errors.New("no program secret")
	for _, c := range []struct {
		name    string
		self    node.Name
		problem error
		planned []config.Change
		want    string
	}{
		{"lacks a device", "n@b", device, nil, "the device is missing"},
		{"lacks the program", "n@b", program, nil, "web could not start"},
		{"has all", "n@b", nil, nil, ""},
		{"is in the list already", "n@a", device, nil, ""},
		{"stays outside", "n@c", device, nil, ""},
		{"was checked for another change", "n@b", device, []config.Change{{Key: "apps.web.command", Effect: config.Unusable}}, ""},
	} {
		running := config.Running{Specs: cluster.Specs, Check: func(config.App) error { return c.problem }}
		got := UnusableJoins(c.self, running, files, c.planned)
		if c.want == "" && len(got) == 0 {
			continue
		}
		if c.want == "" || len(got) != 1 || got[0].Effect != config.Unusable || config.AppOf(got[0].Key) != "web" ||
			!strings.Contains(got[0].Advice, c.want) || strings.Contains(got[0].Advice, "secret") {
			t.Errorf("a node that %s: %+v", c.name, got)
		}
	}
}
