//go:build linux && screens

package external

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

const monitoring = "../../packaging/monitoring/"

// scrape has the value of each series, with the labels that Prometheus would add.
type scrape map[string]string

var sample = regexp.MustCompile(`(?m)^((?:regent|process)_\w+)(?:\{(.*)\})? (\S+)$`)

func (s *shop) scrape() scrape {
	all := scrape{}
	for name, address := range s.http {
		target := fmt.Sprintf(`job="regent",instance=%q`, name)
		all["up{"+target+"}"] = "0"
		answer, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get("http://" + address + "/metrics")
		if err != nil {
			continue
		}
		text, _ := io.ReadAll(answer.Body)
		_ = answer.Body.Close()
		all["up{"+target+"}"] = "1"
		for _, m := range sample.FindAllStringSubmatch(string(text), -1) {
			all[m[1]+"{"+target+","+m[2]+"}"] = m[3]
		}
	}
	return all
}

// inKubernetes gives each target the labels app and node. Prometheus then renames those of the metrics.
func (all scrape) inKubernetes() scrape {
	renamed, names := scrape{}, strings.NewReplacer("{", `{app="pod",node="host",`, ",app=", ",exported_app=", ",node=", ",exported_node=")
	for series, value := range all {
		renamed[names.Replace(series)] = value
	}
	return renamed
}

// promtool evaluates expressions after half an hour: five minutes of the first scrape, and then the second. It returns
// "" if each expression has exactly the samples with the given labels and the value 1.
func (s *shop) promtool(before, after scrape, want map[string][]string) string {
	return s.promtoolAt("30m", before, after, want)
}

// promtoolAt takes a time of up to 70 minutes.
func (s *shop) promtoolAt(at string, before, after scrape, want map[string][]string) string {
	type object = map[string]any
	var series, checks []object
	all := maps.Clone(before)
	maps.Copy(all, after)
	for name := range all {
		values := []string{"_x5", "stale"}
		if before[name] != "" {
			values[0] = before[name] + "+0x4"
		}
		if after[name] != "" {
			values[1] = after[name] + "+0x65"
		}
		series = append(series, object{"series": name, "values": strings.Join(values, " ")})
	}
	for expr, labels := range want {
		var samples []object
		for _, l := range labels {
			samples = append(samples, object{"labels": l, "value": 1})
		}
		checks = append(checks, object{"expr": expr, "eval_time": at, "exp_samples": samples})
	}
	rules, _ := filepath.Abs(monitoring + "alerts.yaml")
	text, _ := json.Marshal(object{"rule_files": []string{rules}, "tests": []object{{"interval": "1m", "input_series": series, "promql_expr_test": checks}}})
	out, err := exec.Command("promtool", "test", "rules", s.Write("rules-test.yaml", string(text))).CombinedOutput()
	if err != nil {
		return fmt.Sprintf("promtool (in Debian's package prometheus): %v\n%s", err, out)
	}
	return ""
}

// Each rule must fire in its case, and in no other.
func TestAlertRules(t *testing.T) {
	t.Parallel()
	s := newShop(t)
	s.config = strings.Replace(s.config, "mailer: *app", "mailer: {command: [sleep, \"1000\"], restart: {max: 9, within: 10m}}", 1)
	s.config += fmt.Sprintf("  agent: {command: [sh, -c, 'test ! -e %s-$REGENT_NODE && exec sleep 1000'], on_crash_loop: stop}\n", s.File("broken"))
	s.config = strings.Replace(s.config, "scheduler: *app", fmt.Sprintf("scheduler: {command: [sh, -c, 'until rm %s 2>/dev/null; do sleep 1; done']}", s.File("done")), 1)
	s.config += "  backup: {command: ['false'], schedule: '0 0 29 2 *'}\n"
	s.config = strings.Replace(s.config, "distributed:\n", "distributed:\n  - {app: backup, nodes: [node2@lxw, node3@lxw, node1@lxw]}\n", 1)
	s.apps = append(s.apps, "agent", "backup")
	s.open()
	untested := map[string]bool{}
	rules, _ := os.ReadFile(monitoring + "alerts.yaml")
	for _, m := range regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(string(rules), -1) {
		untested[m[1]] = true
	}
	last := s.scrape()
	forged := false // one node has counted the forged record. The others may do so at any later time
	fires := func(alert string) {
		t.Helper()
		var want []string
		if delete(untested, alert); alert != "" {
			want = []string{fmt.Sprintf("{alertname=%q}", alert)}
		}
		before, problem := last, ""
		defer func() {
			if t.Failed() {
				t.Log(problem)
			}
		}()
		wait.For(t, fmt.Sprintf("exactly %v fires", want), func() bool {
			last = s.scrape()
			for series, value := range last {
				if forged && strings.HasPrefix(series, "regent_double_owner_total{") {
					before[series] = value
				}
			}
			problem = s.promtool(before, last, map[string][]string{`group by (alertname) (ALERTS{alertstate="firing"})`: want})
			return problem == ""
		})
		problem = s.promtool(before.inKubernetes(), last.inKubernetes(), map[string][]string{
			`group by (alertname) (ALERTS{alertstate="firing",app!="pod",node!="host"})`: want,
		})
		if problem != "" {
			t.Errorf("%s, if the targets have the labels app and node: %s", alert, problem)
		}
	}
	fires("")
	s.checkDashboard(last)

	stalled := maps.Clone(last) // the rows of tests/chaos stall real disks
	for series := range stalled {
		if value := map[string]string{"regent_store_stall_seconds": "30", "regent_quorum": "0"}[strings.Split(series, "{")[0]]; value != "" {
			stalled[series] = value
		}
	}
	delete(untested, "RegentStoreStalls")
	if problem := s.promtool(last, stalled, map[string][]string{`group by (alertname) (ALERTS{alertstate="firing"})`: {`{alertname="RegentStoreStalls"}`}}); problem != "" {
		t.Error(problem)
	}

	for _, c := range []struct{ alert, metric, value string }{ // a real job would need minutes
		{"RegentJobOverdue", "regent_job_overdue{", "1"},
		{"RegentJobFailed", "regent_job_last_failure_timestamp_seconds{", "1700"},
	} {
		changed := maps.Clone(last)
		for series := range changed {
			if strings.HasPrefix(series, c.metric) {
				changed[series] = c.value
			}
		}
		delete(untested, c.alert)
		if problem := s.promtool(last, changed, map[string][]string{`group by (alertname) (ALERTS{alertstate="firing"})`: {fmt.Sprintf("{alertname=%q}", c.alert)}}); problem != "" {
			t.Error(problem)
		}
	}
	for level, alert := range map[string]string{"down": "RegentTroubleDown", "degraded": "RegentTroubleDegraded", "notice": "RegentTroubleNotice"} {
		changed := maps.Clone(last)
		changed[fmt.Sprintf(`regent_trouble{job="regent",instance="node1",app="web",node="node2@lxw",kind="new",level=%q}`, level)] = "1"
		delete(untested, alert)
		want := map[string][]string{`group by (alertname, app, node) (ALERTS{alertstate="firing"})`: {fmt.Sprintf(`{alertname=%q,app="web",node="node2@lxw"}`, alert)}}
		if problem := s.promtoolAt("70m", last, changed, want) + s.promtoolAt("70m", last.inKubernetes(), changed.inKubernetes(), want); problem != "" {
			t.Error(problem)
		}
	}
	s.must("trigger", "backup")
	fires("RegentJobFailed")
	wait.For(t, "a node exports the trouble", func() bool {
		return s.scrape()[`regent_trouble{job="regent",instance="node2",app="backup",kind="job_failed",level="degraded",node=""}`] == "1"
	})
	s.must("reset", "backup")

	// What an operator wants is no reason to wake anybody.
	s.must("stop", "billing")
	s.must("drain", "node1@lxw")
	s.waitStatus("all nodes know", func(d status.Document) bool { return d.FindNode("node1@lxw").Drained })
	fires("")
	s.must("undrain", "node1@lxw")

	s.Write("crash-billing", "")
	s.run("start", "billing")
	fires("RegentAppDown")
	s.Remove(s.File("crash-billing"))
	s.must("reset", "billing")
	s.awaitAllWell()

	for pid, i := 0, 0; i < 2; i++ {
		d := s.waitStatus("mailer runs", func(d status.Document) bool { return d.FindApp("mailer").PID != pid && d.FindApp("mailer").PID != 0 })
		pid = d.FindApp("mailer").PID
		_ = unix.Kill(pid, unix.SIGKILL)
	}
	fires("RegentAppCrashes")
	s.must("stop", "mailer")
	fires("")
	s.must("reset", "mailer")
	s.must("start", "mailer")

	rig.Run(t, s.Command(s.Program, "run", "cleanup", "--cluster", s.cluster, "--once", "--", "false"))
	fires("RegentSingletonFailed")
	s.must("forget", "cleanup")

	s.Write("done", "")
	fires("RegentAppEnded")
	s.must("start", "scheduler")

	s.Write("broken-node2@lxw", "")
	s.run("restart", "agent", "--on", "node2@lxw")
	fires("RegentLocalAppDown")
	s.Remove(s.File("broken-node2@lxw"))
	s.must("reset", "agent")
	s.must("start", "agent")

	s.must("stop", "billing", "--on", "node3@lxw")
	fires("RegentStandbyUnable")
	s.must("start", "billing")

	good := s.config
	owner := s.waitStatus("mailer runs", func(d status.Document) bool { return d.FindApp("mailer").PID != 0 })
	check := fmt.Sprintf("mailer: {eligible: {exec: [sh, -c, 'test $REGENT_NODE != %s'], timeout: 1m, retries: 9999}, ", owner.FindApp("mailer").Node)
	for _, step := range [][2]string{{strings.Replace(good, "mailer: {", check, 1), "RegentOwnerNotEligible"}, {good, ""}} {
		s.config = step[0]
		s.configure(shopNodes...)
		s.must("reload", "--all")
		fires(step[1])
	}

	s.config = good + "no_such_key: 1\n"
	s.configure(shopNodes...)
	fires("RegentOldFile")
	s.config = good
	s.configure(shopNodes...)

	pid := s.nodes["node2"].PID
	open, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	var usual unix.Rlimit
	_ = unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &usual)
	_ = unix.Prlimit(pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: uint64(len(open)) * 8 / 7, Max: usual.Max}, nil)
	fires("RegentCloseToLimit")
	_ = unix.Prlimit(pid, unix.RLIMIT_NOFILE, &usual, nil)

	s.must("takeover", "web", "--to", "node2@lxw")
	s.setEpochBack("web")
	fires("RegentTwoOwners")
	forged = true

	s.nodes["node1"].Kill()
	fires("RegentNodeDown")
	s.nodes["node2"].Kill()
	fires("RegentNoQuorum")
	s.nodes["node3"].Kill()
	fires("RegentUnreachable")
	if len(untested) > 0 {
		t.Errorf("no case fires %v", slices.Sorted(maps.Keys(untested)))
	}
}

// setEpochBack writes an app's record by hand, as nobody should.
func (s *shop) setEpochBack(app string) {
	js, ctx := streams(s.T, s.holder(rig.HostCookie, "node3")), s.T.Context()
	wait.For(s.T, "the record is overwritten", func() bool { // after a move, the store may be changing its leader
		bucket, err := js.KeyValue(ctx, "regent_default")
		if err != nil {
			return false
		}
		entry, err := bucket.Get(ctx, "app."+app)
		if err == nil {
			_, err = bucket.Put(ctx, "app."+app, regexp.MustCompile(`"(epoch|high)":\d+`).ReplaceAll(entry.Value(), []byte(`"$1":1`)))
		}
		return err == nil
	})
}

// checkDashboard checks that each panel has data for a healthy cluster.
func (s *shop) checkDashboard(healthy scrape) {
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	text, _ := os.ReadFile(monitoring + "grafana.json")
	if err := json.Unmarshal(text, &dashboard); err != nil || len(dashboard.Panels) == 0 {
		s.T.Fatalf("the dashboard has no panels: %v", err)
	}
	want := map[string][]string{}
	for _, p := range dashboard.Panels {
		want["group("+strings.ReplaceAll(p.Targets[0].Expr, "$job", "regent")+")"] = []string{"{}"}
	}
	if problem := s.promtool(healthy, healthy, want); problem != "" {
		s.T.Error(problem)
	}
}
