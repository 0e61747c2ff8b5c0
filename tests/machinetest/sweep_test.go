package machinetest

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// wrongValue changes one field of a copy of a record.
type wrongValue struct {
	name  string
	apply func()
}

func wrong[T any](name string, field *T, values ...T) (list []wrongValue) {
	for _, v := range values {
		list = append(list, wrongValue{fmt.Sprintf("%s=%v", name, v), func() { *field = v }})
	}
	return list
}

// wrongValues returns a copy of a record, and the ways to damage that copy. It leaves out values that
// package kv refuses or takes for a newer version, values that look like valid commands, and forged
// proofs of death.
func (c *cluster) wrongValues(key policy.Key) (policy.Record, []wrongValue) {
	record, other := c.records[key], c.records[policy.NodeKey("n3@h")].Node
	switch key.Kind {
	case policy.KeyApp:
		record.App = new(*record.App)
		return record, wrongInApp(record.App, other)
	case policy.KeyNode:
		record.Node = new(*record.Node)
		return record, wrongInSession(record.Node, other)
	}
	record.Config = new(*record.Config)
	record.Config.Specs = slices.Clone(record.Config.Specs)
	return record, wrongInConfig(record.Config)
}

func wrongInApp(r *policy.AppRecord, other *policy.SessionRecord) []wrongValue {
	names := []node.Name{"", "junk@h", "n1@h", "n2@h", "n3@h"}
	epochs := []policy.Epoch{0, r.High - 1, r.High + 1, 1000 * policy.EpochGap, policy.EpochMax}
	return slices.Concat(
		wrong("owner", &r.Owner.Node, names...),
		wrong("session", &r.Owner.Session, "", "junk", other.Session),
		wrong("srev", &r.Owner.SRev, 0, 1, math.MaxUint64),
		wrong("nonce", &r.Owner.Nonce, "", "junk"),
		wrong("epoch", &r.Owner.Epoch, epochs...),
		wrong("command", &r.Owner.Command, true),
		wrong("high", &r.High, epochs...),
		wrong("phase", &r.Phase, "", "junk", policy.PhaseStarting),
		wrong("next.node", &r.Next.Node, names[1:]...),
		wrong("next", &r.Next, r.Owner, policy.Slot{Session: "junk", Epoch: math.MaxUint64},
			policy.Slot{Node: "junk@h", Session: "junk", SRev: 1}, policy.Slot{Node: other.Node, Session: "junk", SRev: 1}),
		wrong("first", &r.First, policy.FirstWait, policy.FirstGo),
		wrong("from", &r.From, names...),
		wrong("pinned", &r.Pinned, !r.Pinned),
		wrong("ended", &r.Ended, []policy.EndedNode{{Node: "junk"}}, []policy.EndedNode{{Node: "n1@h", At: r.Since, Failed: true}}),
		wrong("spec", &r.Spec, "", "junk"),
		wrong("start_type", &r.StartType, "", "junk"),
		wrong("start_from", &r.StartFrom, "", "junk"),
		wrong("since", &r.Since, 0, 1<<47),
		wrong("error", &r.Error, "junk"),
	)
}

func wrongInSession(r, other *policy.SessionRecord) []wrongValue {
	return slices.Concat(
		wrong("session", &r.Session, "", "junk", other.Session),
		wrong("agent", &r.Process, "", "junk", other.Process),
		wrong("state", &r.State, "junk"),
		wrong("host", &r.Host, policy.Host{}, other.Host),
		wrong("pid", &r.PID, 0, math.MaxInt),
		wrong("start_time", &r.StartTime, math.MaxUint64),
		wrong("uid", &r.UID, -1),
		wrong("groups", &r.Groups, "junk"),
		wrong("ttl", &r.TTL, -1, 0, policy.Duration(time.Millisecond), policy.Duration(policy.TTLMax)),
		wrong("seq", &r.Seq, 0, math.MaxUint64),
		wrong("local", &r.Local, "junk", "myapp"),
		wrong("since", &r.Since, 0, 1<<47),
	)
}

func wrongInConfig(r *policy.SpecRecord) []wrongValue {
	s := &r.Specs[0]
	return slices.Concat(
		wrong("node", &r.Node, "junk@h", "n3@h"),
		wrong("session", &r.Session, "", "junk"),
		wrong("digest", &r.Digest, "", "junk"),
		wrong("applied", &r.Applied, !r.Applied),
		wrong("voters", &r.Voters, []node.Name{"junk@h"}),
		wrong("apps", &r.Specs, nil),
		wrong("app", &s.App, "junk"),
		wrong("timeout", &s.Timeout, policy.Infinite, policy.Timeout(1000*time.Hour)),
		wrong("nodes", &s.Groups, [][]node.Name{{"junk@h"}}, s.Groups[:1]),
		wrong("takeover", &s.Takeover, "junk"),
		wrong("full_start", &s.FullStart, true),
		wrong("start_phases", &s.StartPhases, []policy.Phase{{Name: "junk"}}),
		wrong("on_crash_loop", &s.OnCrashLoop, "junk"),
		wrong("rules", &s.Rules, "junk"),
		wrong("changes", &s.Changes, -1, math.MaxInt),
		wrong("loaded", &r.Loaded, []policy.Spec{specOf("junk", "junk")}),
		wrong("before", &r.Before, []string{"junk"}),
		wrong("serial", &r.Serial, -1, 0, math.MaxInt64),
	)
}

// ownedByN2 makes a cluster whose app was moved to n2. One standby then has a higher priority than the
// owner, and one has a lower priority.
func ownedByN2(t *testing.T, applied bool) *cluster {
	c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)))
	for _, n := range c.nodes {
		n.boot()
	}
	c.run(time.Second)
	if applied {
		c.applyAt("n1", myappSpec)
	}
	c.node("n2").call(machine.Command{Verb: machine.VerbTakeover, App: "myapp"})
	c.run(time.Second)
	c.runsOn(t, "n2")
	return c
}

// recovers checks that the app runs after the longest wait that a record can cause.
func (c *cluster) recovers(after string) {
	c.t.Helper()
	end := c.now.Add(3 * policy.TTLMax)
	for c.run(4 * time.Second); len(c.alive()) == 0; c.run(time.Second) {
		if c.now > end {
			c.failWithTrace("down for good after " + after)
			c.t.FailNow()
		}
	}
}

// One field of one record gets a wrong value once. The cluster fails the test if two instances run.
func TestOneWrongValueStartsNoSecondCopy(t *testing.T) {
	if testing.Short() {
		t.Skip("SKIPPED: slow: make test SLOW=1")
	}
	for name, key := range map[string]policy.Key{
		"app": appKey, "owner": policy.NodeKey("n2@h"), "standby": policy.NodeKey("n1@h"),
		"config": policy.ConfigKey(), "applied": policy.ConfigKey(),
	} {
		_, values := ownedByN2(t, name == "applied").wrongValues(key)
		for i, v := range values {
			if t.Failed() {
				return // stop early, because each further failure simulates half an hour
			}
			for _, fate := range []string{"healthy", "paused", "killed", "all killed"} {
				t.Run(name+"/"+v.name+"/"+fate, func(t *testing.T) {
					c := ownedByN2(t, name == "applied")
					record, values := c.wrongValues(key)
					values[i].apply()
					c.survives(record, fate)
				})
			}
		}
	}
}

// survives writes a damaged record and checks that the cluster recovers. Some damage does harm only
// later, so a failover and a power failure follow.
func (c *cluster) survives(record policy.Record, fate string) {
	owner := c.node("n2")
	c.rev++
	c.put(record)
	switch fate {
	case "paused":
		owner.frozen = true
		c.run(2 * time.Second)
		owner.frozen = false
		owner.snapshot()
	case "killed":
		owner.kill()
	case "all killed":
		c.powerCycle()
	}
	c.recovers("the damage")
	c.node(c.alive()[0]).kill()
	c.recovers("the next failure")
	c.powerCycle()
	c.recovers("a power failure")
}

func (c *cluster) powerCycle() {
	for _, n := range c.nodes {
		n.kill()
	}
	for _, n := range c.nodes {
		n.boot()
	}
}
