// Package roletable reads the table in docs/access.md that says who may use which command.
package roletable

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// Command is a regent command with valid arguments.
type Command struct {
	Args []string
	May  map[string]bool // which roles may run the command; "cookie" means a user with the cookie
}

// Who lists the roles, one for each column of the table.
var Who = []string{"viewer", "operator", "admin", "cookie"}

var (
	row    = regexp.MustCompile("^\\| (`[^|]*) \\| (yes|no) \\| (yes|no) \\| (yes|no) \\| (yes|no) \\|$")
	quoted = regexp.MustCompile("`([^`]+)`")
)

var argsOf = map[string]string{
	"why": "APP", "reset": "APP", "start": "APP --on NODE", "stop": "APP --on NODE", "takeover": "APP --to NODE", "permit": "APP true --on NODE",
	"config apply": "cluster.yaml", "net allow": "NODE --on NODE", "net connect": "NODE --on NODE", "net disconnect": "NODE --on NODE",
	"ping": "NODE", "rpc": "NODE apps", "spawn": "NODE apps", "send": "NODE/inbox hello", "remsh": "NODE",
	"trigger": "APP", "rehearse": "APP --yes", "accept": "APP --on NODE --yes", "restart": "APP --on NODE", "drain": "NODE", "undrain": "NODE", "forget": "NODE",
	"aside remove": "/srv/none", "logs": "APP", "reload": "--on NODE", "backup": "backup.json", "restore": "backup.json",
	"cookie creds": "--role viewer --name x --dir x", "cookie revoke": "x",
}

// Read returns the whole table, for a cluster with one node and one app.
func Read(t *testing.T, app, node string) []Command {
	t.Helper()
	page, err := os.ReadFile("../../docs/access.md")
	if err != nil {
		t.Fatal(err)
	}
	var all []Command
	names := strings.NewReplacer("APP", app, "NODE", node)
	for line := range strings.Lines(string(page)) {
		cells := row.FindStringSubmatch(strings.TrimSpace(line))
		if cells == nil {
			continue
		}
		may := map[string]bool{}
		for i, who := range Who {
			may[who] = cells[2+i] == "yes"
		}
		for _, found := range quoted.FindAllStringSubmatch(cells[1], -1) {
			all = append(all, Command{strings.Fields(found[1] + " " + names.Replace(argsOf[found[1]])), may})
		}
	}
	if len(all) < 20 {
		t.Fatalf("the table has %d commands", len(all))
	}
	return all
}
