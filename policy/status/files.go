package status

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying/missed"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/trouble"
)

// FileProblem names nodes whose configuration files need attention.
type FileProblem struct {
	Kind  string      `json:"kind"` // a policy.FileState, DiffersFromCluster, DiffersFromNodes or MissedApply
	Nodes []node.Name `json:"nodes"`
	Keys  []string    `json:"keys,omitempty"` // only with DiffersFromNodes and MissedApply
	Text  string      `json:"text"`
	Hint  string      `json:"hint"`

	RestartFails bool `json:"restart_fails,omitempty"` // after a restart, the nodes or one of their apps could not start
	Unapplied    bool `json:"unapplied,omitempty"`     // the cluster never had these lists, and the nodes don't use them
}

// The kinds of FileProblem that compare a node's files with something else.
const (
	DiffersFromCluster = "differs_from_cluster"
	DiffersFromNodes   = "differs_from_nodes"
	MissedApply        = "missed_apply"
)

const hintApply = "If the files are old, replace them. If they are new, run: regent apply. With remote_apply, run for both: regent apply FILE"

// CompareFiles finds the problems in what the nodes say about their files. uses() reports whether a key matters on a node.
func CompareFiles(files map[node.Name]*policy.Files, uses func(n node.Name, key string) bool) (problems []FileProblem) {
	nodes := slices.Sorted(maps.Keys(files))
	for _, p := range []FileProblem{
		{Kind: string(policy.FilesBroken), RestartFails: true, Text: "have an error or can't be read: a restart of the node would fail", Hint: "To see the error, run: regent apply --dry-run"},
		{Kind: string(policy.FilesUnusable), RestartFails: true, Text: "have settings with which an app can't start: after a restart, the node could not run that app", Hint: "To see the cause, run: regent apply --dry-run"},
		{Kind: string(policy.FilesChanged), Text: "differ from what runs: they were changed, but not reloaded", Hint: "Run: regent apply"},
		{Kind: string(policy.FilesPartly), Text: "differ from what runs, and a reload can't apply the change", Hint: "To see what to do, run: regent apply --dry-run"},
		{Kind: DiffersFromCluster, RestartFails: true, Text: "differ from the cluster in lists, timeouts or rules: a restart of the node would fail", Hint: hintApply},
		{Kind: DiffersFromCluster, Unapplied: true, Text: "differ from the cluster in lists, timeouts or rules: the change is not applied", Hint: "If the change is right, copy the file to each machine, and run: regent apply"},
		{Kind: DiffersFromCluster, Text: "differ from the cluster in lists, timeouts or rules", Hint: hintApply},
	} {
		p.Nodes = slices.DeleteFunc(slices.Clone(nodes), func(n node.Name) bool {
			if f := files[n]; p.Kind == DiffersFromCluster {
				return !f.OtherSpec || f.NewSpec != p.RestartFails || f.Unapplied != p.Unapplied
			}
			return string(files[n].State) != p.Kind
		})
		if p.Kind == DiffersFromCluster && slices.ContainsFunc(p.Nodes, func(n node.Name) bool { return files[n].Unread }) {
			p.Hint = trouble.ToApplyUnread
		}
		if p.Text = "the configuration files of " + ListOf(p.Nodes) + " " + p.Text; len(p.Nodes) > 0 {
			problems = append(problems, p)
		}
	}
	return slices.Concat(problems, describeMissed(missed.ByNode(files), uses), compareHashes(nodes, files, uses))
}

// describeMissed has one problem for all nodes that have missed the same changes.
func describeMissed(outdated map[node.Name][]string, uses func(node.Name, string) bool) (problems []FileProblem) {
	for _, n := range slices.Sorted(maps.Keys(outdated)) {
		keys := slices.DeleteFunc(outdated[n], func(key string) bool { return !uses(n, key) })
		if i := slices.IndexFunc(problems, func(p FileProblem) bool { return slices.Equal(p.Keys, keys) }); i >= 0 {
			problems[i].Nodes = append(problems[i].Nodes, n)
		} else if len(keys) > 0 {
			problems = append(problems, FileProblem{Kind: MissedApply, Nodes: []node.Name{n}, Keys: keys, Hint: missed.Hint})
		}
	}
	for i, p := range problems {
		problems[i].Text = fmt.Sprintf("a regent apply has not reached %s: the settings of %s are outdated there", ListOf(p.Nodes), ListOf(p.Keys))
	}
	return problems
}

// compareHashes finds the most common value of each key, and names the nodes that have another value.
func compareHashes(nodes []node.Name, files map[node.Name]*policy.Files, uses func(node.Name, string) bool) (problems []FileProblem) {
	if !slices.ContainsFunc(nodes, func(n node.Name) bool { return !maps.Equal(files[n].Hashes, files[nodes[0]].Hashes) }) {
		return nil // the usual case, and each status asks
	}
	type setting struct{ key, cookie string } // while the cookie is replaced, equal values have different hashes
	holders := map[setting][]node.Name{}
	for _, n := range nodes {
		for _, key := range slices.Sorted(maps.Keys(files[n].Hashes)) {
			if s := (setting{key, files[n].Cookie}); uses(n, AppOfSharedKey(key)) {
				holders[s] = append(holders[s], n)
			}
		}
	}
	for _, s := range slices.SortedFunc(maps.Keys(holders), func(a, b setting) int { return strings.Compare(a.key+a.cookie, b.key+b.cookie) }) {
		app, reporting := setting{AppOfSharedKey(s.key), s.cookie}, holders[s]
		for _, n := range nodes { // a file may lack the key; an older node reports none, but has the same hash of the app
			sameApp := func(other node.Name) bool { return files[other].Hashes[app.key] == files[n].Hashes[app.key] }
			if app != s && slices.Contains(holders[app], n) && !slices.ContainsFunc(reporting, sameApp) {
				holders[s] = append(holders[s], n)
			}
		}
		groups, usual := map[string][]node.Name{}, ""
		for _, n := range holders[s] {
			hash := files[n].Hashes[s.key]
			if groups[hash] = append(groups[hash], n); len(groups[hash]) > len(groups[usual]) {
				usual = hash
			}
		}
		odd := slices.DeleteFunc(slices.Clone(holders[s]), func(n node.Name) bool { return files[n].Hashes[s.key] == usual })
		if len(odd) == 0 {
			continue
		}
		text := fmt.Sprintf("the configuration of %s differs from that of %s", ListOf(odd), ListOf(groups[usual]))
		i := slices.IndexFunc(problems, func(p FileProblem) bool { return p.Text == text })
		if i < 0 {
			const hint = "If that is a mistake, copy the right file to each machine, and run: regent apply. With remote_apply, only run: regent apply FILE"
			i, problems = len(problems), append(problems, FileProblem{Kind: DiffersFromNodes, Nodes: odd, Text: text, Hint: hint})
		}
		problems[i].Keys = append(problems[i].Keys, s.key)
	}
	for i, p := range problems {
		problems[i].Text += " in " + ListOf(p.Keys)
	}
	return problems
}

// AppOfSharedKey turns "apps.APP.floating_ip" and "apps.APP.data" into "apps.APP", and leaves other keys as they are.
func AppOfSharedKey(key string) string {
	if strings.Count(key, ".") < 2 {
		return key
	}
	return strings.TrimSuffix(strings.TrimSuffix(key, ".floating_ip"), ".data")
}

// FailsWithOtherSettings returns the nodes where the app has failed or is not ready, if the nodes use different settings
// for it. That is the state after a reload has broken the app on its first node. Another reload would break the next one.
func (d *Document) FailsWithOtherSettings(a *App) (nodes []node.Name) {
	if !slices.ContainsFunc(d.Files, func(p FileProblem) bool { return slices.Contains(p.Keys, "apps."+string(a.Name)) }) {
		return nil
	}
	nodes = a.NodesWhere(func(c Candidate) bool {
		endedThere := a.Cause == CauseEnded && a.LastExit != nil && a.LastExit.Node == c.Node
		return c.Standing == StandingFailed || d.Lacks(a) && (c.Standing == StandingRuns || c.Node == a.Node && a.State == AppStarting || endedThere)
	})
	return append(nodes, a.DownOn...)
}

// warnOfFailedReload replaces the advice to reload all nodes, if the new settings have failed on a node that has them.
func (d *Document) warnOfFailedReload() {
	i := slices.IndexFunc(d.Files, func(p FileProblem) bool { return p.Kind == string(policy.FilesChanged) })
	if i < 0 {
		return
	}
	d.Files = slices.Clone(d.Files)
	for k := range d.Apps {
		failed := Except(d.FailsWithOtherSettings(&d.Apps[k]), d.Files[i].Nodes)
		for j, p := range d.Files {
			if len(failed) > 0 && (j == i || p.Kind == DiffersFromNodes || p.Kind == MissedApply) {
				d.Files[j].Hint = fmt.Sprintf("Don't reload yet: %s does not work on %s, which has the new settings. See: regent why %[1]s", d.Apps[k].Name, failed[0])
			}
		}
	}
}

// ListOf joins the first few names.
func ListOf[T ~string](names []T) string { return JoinFirst(names, 8, ", ") }
