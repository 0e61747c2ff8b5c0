package explain

import (
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/policy/voters/replica"
)

// What is wrong with the replicas of the records, and with the logins?

func (f *finder) replicas() {
	q := f.Quorum
	if !q.OK {
		return
	}
	for _, r := range q.Faults {
		server, toStart := "NATS server "+r.Server, "Start that server, or repair its routes"
		var voter node.Name
		if q.Mode == status.Embedded {
			voter = node.Name(r.Server)
			server, toStart = "the server of voter "+r.Server, "Run: regent doctor --on "+r.Server
			if !slices.Contains(q.Up, voter) { // VotersDown says that
				continue
			}
		}
		t := trouble.Trouble{Kind: trouble.ReplicaDown, Node: voter, Text: server + " is down or cut off, so its replica of the records is dead", Advice: toStart}
		if r.State == replica.Behind {
			t.Kind, t.Text, t.Advice = trouble.ReplicaBehind, server+" is behind with its replica of the records", "Check its disk and its network"
		}
		if q.Servers-len(q.Faults) <= q.Servers/2+1 {
			t.Advice += ". Until then, stop no other server"
		}
		f.add(t)
	}
	if q.Servers < replica.Wanted && q.Room >= replica.Wanted {
		f.add(trouble.Trouble{
			Kind:   trouble.FewReplicas,
			Text:   fmt.Sprintf("bucket regent_%s has too few replicas (%d, led by %s), although the servers could hold three: if that server goes down, all apps stop", f.Cluster, q.Servers, q.Leader),
			Advice: fmt.Sprintf("With a login of the nodes' account, run: nats kv edit regent_%[1]s --replicas 3 && nats stream edit regent_%[1]s_events --replicas 3 --force", f.Cluster),
		})
	}
}

// fragileQuorum finds a cluster whose standbys could not help after the loss of one certain machine.
func (f *finder) fragileQuorum() {
	q := f.Quorum
	i := slices.IndexFunc(f.Apps, spansMachines)
	if i < 0 || !q.OK {
		return
	}
	t := trouble.Trouble{Kind: trouble.FragileQuorum}
	if q.Mode == status.External {
		if q.Servers == 0 || q.Servers >= replica.Wanted || q.Room >= replica.Wanted { // FewReplicas says that
			return
		}
		t.Text = fmt.Sprintf("%s has standbys, but the records are on only %s: if NATS server %s is lost, all apps stop", f.Apps[i].Name, status.Counted(q.Servers, "server"), q.Leader)
		t.Advice = "Run a cluster of three NATS servers on three machines"
		f.add(t)
		return
	}
	votersOn := map[string]int{}
	for _, v := range q.Voters {
		votersOn[machineOf(v)]++
		if left := len(q.Voters) - votersOn[machineOf(v)]; left < q.Needed() {
			t.Text = fmt.Sprintf("%s has standbys, but if machine %s is lost, too few voters are left, and all apps stop", f.Apps[i].Name, v.Host())
			t.Advice = "Have three voters on three machines. See: regent voters --help"
			f.add(t)
			return
		}
	}
}

func spansMachines(a status.App) bool {
	elsewhere := func(c status.Candidate) bool { return machineOf(c.Node) != machineOf(a.Candidates[0].Node) }
	return !a.Local() && slices.ContainsFunc(a.Candidates, elsewhere)
}

func machineOf(n node.Name) string {
	host := strings.ToLower(n.Host())
	if slices.Contains([]string{"127.0.0.1", "127_0_0_1", "[::1]", "__1"}, host) { // a program's short names have _ in place of . and :
		return "localhost"
	}
	return host
}

func (f *finder) logins() {
	for _, text := range f.EndingLogins {
		f.add(trouble.Trouble{Kind: trouble.RoleLoginExpires, Text: text, Advice: "If it is still needed, make a new one. See: regent cookie creds --help"})
	}
}
