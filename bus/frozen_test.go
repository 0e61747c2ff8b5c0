package bus

import (
	"testing"

	"github.com/regent/regent/tests/kit/frozen"
)

func TestFrozenSubjects(t *testing.T) {
	const c, n = Cluster("CLUSTER"), "name@host.example"
	rights := c.AppRights("APP")
	frozen.Check(t, "subjects.txt", []string{
		c.Heartbeat(n), c.directHeartbeat(n, "FROM"), c.digests(n), c.hello(n), c.Death(n), c.Ping(n), c.Voters(n), c.Messages(n),
		c.API(n, "VERB"), c.APIAs(n, "VERB", "KEY"), c.candidates("NAME"), c.notifiers(), rights.Inbox, rights.Store,
	})
}
