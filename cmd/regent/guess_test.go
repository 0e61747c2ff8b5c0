package main

import (
	"io"
	"strings"
	"testing"

	"github.com/regent/regent/tests/kit/ownprocess"
	"github.com/regent/regent/tests/kit/scope"
)

func TestWrongGuessesGetTheRightWords(t *testing.T) {
	for line, want := range map[string]string{
		"move web --to n2@b":    "run: regent takeover APP --to NODE\n",
		"ps -a":                 "run: regent status\n",
		"list":                  "run: regent status\n",
		"htop":                  "hint: to watch the cluster, run: regent top\n",
		"history":               "run: regent events\n",
		"cordon n1@a":           "run: regent drain NODE\n",
		"stpo":                  "hint: did you mean stop?\n",
		"takover":               "hint: did you mean takeover?\n",
		"statu":                 "hint: did you mean status?\n",
		"sta":                   "hint: did you mean status?\n",
		"step":                  "hint: see regent --help\n",
		"shop":                  "hint: see regent --help\n",
		"rest":                  "hint: see regent --help\n",
		"cookie remove":         "hint: see regent cookie --help\n",
		"takeover web n2@b":     "hint: did you mean --to n2@b?\n",
		"takeover web --on n@b": "hint: did you mean --to?\n",
		"start web n2@b":        "hint: did you mean --on n2@b?\n",
		"status --wacth":        "hint: did you mean --watch?\n",
		"events --since 10":     "--since 10 has no unit: write 10s or 10m\n",
		"start web --timeout 5": "--timeout 5 has no unit: write 5s or 5m\n",
		"verify --skew soon":    `--skew: "soon" is not a duration such as 10s, 5m or 2h`,
	} {
		var errOut strings.Builder
		if code := Main(t.Context(), strings.Fields(line), nil, io.Discard, &errOut); code != exitUsage || !strings.Contains(errOut.String(), want) {
			t.Errorf("regent %s: exit %d, %q; want %q", line, code, errOut.String(), want)
		}
	}
}

func TestWrongNodeGetsTheRightOne(t *testing.T) {
	scope.Slow(t)
	if ownprocess.Done(t) {
		return
	}
	c := startCluster(t, "node1@lxw")
	for _, line := range []string{"takeover myapp --to node2", "reset myapp --on node2@lwx", "reset myapp --on nod2@lxw", "ping nod2"} {
		if code, _, errOut := c.regent(t, strings.Fields(line)...); code == 0 || !strings.Contains(errOut, "hint: did you mean node2@lxw?") {
			t.Errorf("regent %s: exit %d, %q", line, code, errOut)
		}
	}
}

func TestClusterFromTheEnvironment(t *testing.T) {
	c := startCluster(t)
	c.url = ""
	t.Setenv("REGENT_CLUSTER", "prod")
	if _, _, errOut := c.regent(t, "status"); !strings.Contains(errOut, `cluster "prod"`) {
		t.Error(errOut)
	}
	if _, _, errOut := c.regent(t, "status", "--cluster", "blue"); !strings.Contains(errOut, `cluster "blue"`) {
		t.Error(errOut)
	}
	for all := newRoot().Commands(); len(all) > 0; all = append(all[1:], all[0].Commands()...) {
		if f := all[0].Flags().Lookup("cluster"); f != nil && (f.DefValue == "prod") == (all[0].Name() == "node") {
			t.Errorf("%s uses the cluster %s", all[0].CommandPath(), f.DefValue)
		}
	}
}
