package workload

import (
	"os"
	"strings"
	"testing"

	"github.com/regent/regent/policy/config"
)

func TestContainersKeepTheNumbersOfOwners(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"start":   "#!/usr/bin/env bash\nexec podman run --cgroups=split db\n",
		"bare.sh": "docker run db\n",
		"python":  "#!/usr/bin/python3\n'''\ndocker run db\n'''\n",
	} {
		if err := os.WriteFile(dir+"/"+name, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir)
	const container = "command: [podman, run, --cgroups=split, db]"
	for keys, want := range map[string]bool{
		container:                             true,
		container + ", user: bob":             false,
		"compose: /srv/c.yaml":                true,
		"command: [db]":                       false,
		"command: [~/start]":                  true,
		"command: [start]":                    true,
		"command: [sh, bare.sh], dir: ~/":     true,
		"command: [~/python]":                 false,
		"command: [sh, ~/bare.sh], user: bob": false,

		"floating_ip: 10.0.0.9/24}, other: {with: [db], " + container: true,
		"command: [db]}, other: {with: [db], " + container:            false,
	} {
		text := strings.ReplaceAll("apps: {db: {nodes: [n@a], data: /srv/db, copy_every: 1m, "+keys+"}}", "~", dir)
		c, err := config.Load(func(string) ([]byte, error) { return []byte(text), nil }, "c.yaml")
		if err != nil {
			t.Fatal(err)
		}
		app, _ := c.App("db")
		got, err := Of(Definition{App: *app, Config: c}).Copied().KeepsNumbers(t.Context())
		if got != want || err != nil {
			t.Errorf("%s: got %v, %v", keys, got, err)
		}
	}
}
