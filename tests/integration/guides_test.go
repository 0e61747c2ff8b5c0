//go:build linux

package integration

import (
	"regexp"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/guide"
	"github.com/regent/regent/tests/internal/natscli"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/wait"
)

// TestGuides follows the example at the top of each guide, on one cluster with the file of docs/install.md.
// The three machines are one here, and the test needs no root.
func TestGuides(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	addresses := rig.NewAddresses(t, "regent@a", "regent@b", "regent@c")
	r := reader{h, strings.NewReplacer(
		"sudo regent ", h.Program+" ", "sudo nats ", `"$nats" `, "sudo ", "", "/etc/regent/", "", "/etc/", "",
		"10.0.0.", "127.0.0.", ", user: nobody", "", "    user: nobody\n", "", "/bin/sleep, infinity", "/bin/sh, myapp.sh",
	)}
	h.Write("myapp.conf", "")
	h.Write("myapp.sh", `test -e myapp.conf && exec sleep infinity; echo "can't read /etc/myapp.conf"; exit 1`)
	h.Write("cluster.yaml", r.local.Replace(guide.Cluster(t))+rig.LongLease+addresses.YAML())
	clients := map[string]string{}
	for name, a := range addresses {
		clients[name] = a.Client
		h.Begin("node", "--sname", name, "--config", "cluster.yaml")
	}
	h.Ready(clients)
	h.Must("start", "myapp")
	for _, page := range []string{"nats-cli", "monitoring", "maintenance", "access", "operations", "api"} {
		h.Ready(clients, "myapp")
		h.UntilAll("myapp runs on a", clients, runsWhere("regent@a", ""))
		switch page {
		case "operations":
			h.Remove("myapp.conf")
			h.Run("restart", "myapp") // may or may not see the first crash
		case "nats-cli", "api":
			if scope.Short(t) {
				continue // the nats CLI is a download
			}
			h.Env = append(h.Env, "nats="+natscli.Path(t))
			r.followSection("nats", map[string]string{"nats-cli": "The nats CLI", "api": "The API"}[page])
			continue
		}
		r.follow(page)
	}
	r.follow("apps")
	_, deploy, _ := strings.Cut(r.Read(rig.Path("docs/apps.md")), "## How do I deploy a new version?")
	r.types("apps", guide.Opening(deploy))
	r.follow("jobs")
	r.follow("run")
}

// reader types the commands of a page.
type reader struct {
	*host
	local *strings.Replacer // adapts the page to the test's machine
}

// onlyLooks matches the commands that the reader may repeat until the cluster has settled.
var onlyLooks = regexp.MustCompile(`regent (status|why|doctor|logs|voters)\b`)

// refusedInElection matches the error of a command that has not begun, because the store has no leader.
var refusedInElection = regexp.MustCompile(`(?m)^regent: (apply: nothing was changed|trigger|drain): no quorum: 3 of 3 voters are up, but no leader answers yet`)

func (r reader) follow(page string) {
	r.T.Helper()
	r.types(page, guide.Opening(r.Read(rig.Path("docs/"+page+".md"))))
}

// followSection types the commands between a heading and the next one.
func (r reader) followSection(page, heading string) {
	r.T.Helper()
	_, section, _ := strings.Cut(r.Read(rig.Path("docs/"+page+".md")), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n### ")
	r.types(page, guide.Opening(section))
}

func (r reader) types(page string, example guide.Example) {
	r.T.Helper()
	if len(example.Steps) == 0 {
		r.T.Fatalf("%s.md does not open with an example", page)
	}
	if example.Config = r.local.Replace(example.Config); example.Config != "" {
		r.Write("cluster.yaml", example.AddTo(r.Read("cluster.yaml")))
	}
	for _, step := range example.Steps {
		step.Output = strings.ReplaceAll(step.Output, "program /bin/sleep", "program /bin/sh") // as r.local has changed the file
		try := func() (string, bool) {
			var result rig.Result
			wait.For(r.T, "the store has a leader for "+step.Line, func() bool {
				result = rig.Run(r.T, r.Command("/bin/sh", "-c", "exec 2>&1; "+r.local.Replace(step.Line)))
				return !refusedInElection.MatchString(result.Out)
			})
			return result.Out, step.Shows(rig.WithoutSlowNotices(result.Out), result.Code != 0)
		}
		shown := page + ".md shows\n$ " + step.Line + "\n" + step.Output
		if onlyLooks.MatchString(step.Line) {
			wait.Seeing(r.T, shown, try)
		} else if out, ok := try(); !ok {
			r.T.Fatalf("%s\nbut the command prints\n%s", shown, out)
		}
	}
}
