package explain

import (
	"fmt"
	"slices"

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

func (f *finder) logins() {
	for _, text := range f.EndingLogins {
		f.add(trouble.Trouble{Kind: trouble.RoleLoginExpires, Text: text, Advice: "If it is still needed, make a new one. See: regent cookie creds --help"})
	}
}
