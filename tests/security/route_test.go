//go:build linux

package security

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// TestAppCanNotWriteToARoute: an app gives JetStream a "subject" with line
// breaks. If one server sent it to another, the lines would be a command in the
// cluster's account. A very long subject would close the connection between the
// servers.
func TestAppCanNotWriteToARoute(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	const stop = `{"app":"myapp","all":true}`
	lines := fmt.Sprintf("%q", fmt.Sprintf("out.x 0 0\r\n\r\nRMSG %s %s + r q %d\r\n%s\r\nHMSG %s x",
		c.authority.Identity().Cluster, subjects.API("node1@lxw", "stop"), len(stop), stop, c.authority.Identity().AppAccount("other")))
	for _, n := range c.nodes {
		nc := c.asOther(t, n.Unstable().URL())
		for _, request := range [][2]string{
			{"STREAM.CREATE.s", `{"name":"s","mirror":{"name":` + lines + `,"external":{"api":"out"}}}`},
			{"STREAM.CREATE.s", `{"name":"s","MIRROR":{"name":"a"}}`},
			{"STREAM.CREATE.s", `{"name":"s","sources":[{"name":"a"}]}`},
			{"STREAM.CREATE.s", `{"name":"s","allow_batched":true}`},
			{"STREAM.CREATE.s", `{"name":"s"}{"allow_batched":true}`},
			{"STREAM.UPDATE.s", `{"name":"s","republish":{"dest":` + lines + `},"republish":{"src":"s"}}`},
			{"STREAM.CREATE.s", `{"name":"s","subjects":["` + strings.Repeat("x", 70_000) + `"]}`},
			{"STREAM.CREATE.s", `{"name":"s","subjects":["s.*"],"republish":{"src":"s.*","dest":"out.$1.$1"}}`},
			{"STREAM.CREATE.s", `{"name":"s","subject_transform":{"dest":"out"}}`},
			{"STREAM.CREATE.s", `{"name":"s","max_bytes":1152921504606846976}`},
			{"STREAM.SNAPSHOT.s", `{"deliver_subject":` + lines + `}`},
			{"STREAM.CREATE.s", `{"name":"s","republish":{"src":"s","dest":"$JS.API.INFO"}}`},
			{"CONSUMER.CREATE.s", `{"stream_name":"s","config":{"deliver_subject":"$SYS.REQ.USER.INFO"}}`},
			{"STREAM.CREATE.s", `{"name":"s","first_seq":18446744073709551614}`},
			{"STREAM.CREATE.s", `{"name":"s","subjects":[` + strings.Repeat(`"a",`, 1000) + `"b"]}`},
			{"STREAM.UPDATE.s", `{"name":"s","republish":{"src":"s.>"}}`},
			{"STREAM.PURGE.s", `{"seq":1000000000000000}`},
			{"CONSUMER.CREATE.s", `{"stream_name":"s","config":{"opt_start_time":"2020-01-01T00:00:00+24:00"}}`},
			{"CONSUMER.CREATE.s", `{"stream_name":"s","config":{"pause_until":"9999-12-31T23:59:59-23:00"}}`},
			{"STREAM.NAMES", `{"offset":-1}`},
			{"STREAM.LEADER.STEPDOWN.s", ``},
			{"STREAM.RESTORE.s", `{"config":{"name":"s"},"state":{}}`},
		} {
			answer, err := nc.Request("$JS.API."+request[0], []byte(request[1]), wait.Patience)
			if err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(string(answer.Data), `"description":"regent: `) {
				t.Errorf("%.200s is not refused: %s", request, answer.Data)
			}
		}
	}
	attacker{t, c.asApp(t)}.stream("honest", object{"description": "two words", "metadata": object{"a": "b c"}, "sources": []object{}, "mirror": nil})
}

// TestAppCanNotFakeAFullDisk: an app sends a header that reads like a full-disk error. Without a
// check, nats-server would quote the header in an error, believe that its disk is full, and turn
// JetStream off.
func TestAppCanNotFakeAFullDisk(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	a := attacker{t, startCluster(t).asApp(t)}
	a.stream("s", nil)
	for _, name := range []string{"Nats-Expected-Last-Msg-Id", "Nats-Expected-Stream"} {
		answer, err := a.nc.RequestMsg(&nats.Msg{Subject: "s.in", Header: nats.Header{name: {"no space left"}}}, wait.Patience)
		if err != nil || !strings.Contains(string(answer.Data), `"description":"regent: `) {
			t.Errorf("%s is not refused: %v, %v", name, answer, err)
		}
	}
}

// An app forges a message's delivery count. Without a check, the servers would
// store that count and then panic at every start.
func TestAppCanNotForgeADeliveryCount(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	a := attacker{t, startCluster(t).asApp(t)}
	a.stream("s", nil)
	a.consumer("s", object{"ack_policy": "explicit", "backoff": []time.Duration{time.Second}})
	for _, subject := range []string{"s.c.9223372036854775808.1.1.1.0", "s.c.x.1.1.1.0", "s.c.0.1.1.1.0", "_.a.s.c.9223372036854775808.1.1.1.0"} {
		answer, err := a.nc.Request("$JS.ACK."+subject, []byte(`-NAK {"delay":1}`), wait.Patience)
		if err != nil || !strings.Contains(string(answer.Data), `"description":"regent: `) {
			t.Errorf("%s is not refused: %v, %v", subject, answer, err)
		}
	}
}

func TestAppWithoutLogin(t *testing.T) {
	t.Parallel()
	for setting, want := range map[string]string{"true": "login=yes.", "false": "login=."} {
		n := newTarget(t, `{nats: `+setting+`, command: [sh, -c, "echo login=${REGENT_NATS_CREDS:+yes}.; exec sleep 1000"]}`)
		n.start()
		n.find(regexp.QuoteMeta(want))
	}
}

// A server forwards all queue groups of a message in one protocol line. A line
// that is too long closes the connection between two servers. An attacker must
// not be able to cause message loss that way.
func TestQueueGroupsDoNotCutTheNodes(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c := startCluster(t)
	here, there := c.nodes[0].Unstable().URL(), c.nodes[1].Unstable().URL()
	viewer := c.asPerson(t, access.Viewer)
	_, err := viewer.QueueSubscribeSync("regent.default.event.>", "group")
	rig.Check(t, err)
	wait.For(t, "a viewer's queue group is refused", func() bool { return len(viewer.refused) > 0 })

	node, listener, sender := c.asNode(t, here), c.asOther(t, there), c.asOther(t, here)
	ping := func() error {
		_, err := node.Request(subjects.Ping("node2@lxw"), nil, 5*time.Second)
		return err
	}
	wait.For(t, "n2 answers", func() bool { return ping() == nil })
	for i := range 300 {
		_, err := listener.QueueSubscribeSync("x", fmt.Sprint(strings.Repeat("q", 250), i))
		rig.Check(t, err, listener.Flush())
	}
	heard, err := listener.SubscribeSync("y")
	rig.Check(t, err)
	wait.For(t, "the subscriptions reach the other server", func() bool {
		rig.Check(t, sender.Publish("y", nil))
		_, err := heard.NextMsg(100 * time.Millisecond)
		return err == nil
	})
	for range 50 {
		rig.Check(t, sender.Publish("x", nil), sender.Publish("y", nil), ping())
		_, err := heard.NextMsg(wait.Patience)
		rig.Check(t, err)
	}
}
