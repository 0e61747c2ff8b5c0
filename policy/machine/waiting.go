package machine

import (
	"fmt"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble/fault"
)

// What does this node wait for? Its heartbeats and its status say it in words.

// waitingFor says what this node waits for. Each text continues the words "waits for".
func (m *facts) waitingFor() []string {
	out := m.describeAbsent(m.missing())
	switch b := &m.bucket; {
	case m.phase != PhaseUp:
	case m.missesStore():
		out = append(out, status.WaitsForStore+": "+b.lost)
	case !b.ready:
		out = append(out, status.WaitsForStore+" to answer")
	case b.maybeSetBack:
		out = append(out, "a few seconds: the records were set back to an older state, and an old instance of an app may still run")
	case m.spec.newer:
		out = append(out, "the specification: "+policy.ByNewer)
	case m.self.newer && m.lease.Session() == "":
		out = append(out, "its own lease: "+policy.ByNewer)
	case !m.spec.settled() && m.lease.Session() != "" && m.spec.stored() != nil:
		out = append(out, "the nodes that may still use the specification of "+string(m.spec.stored().Node))
	case !m.spec.settled() && m.lease.Session() != "":
		out = append(out, "the specification to be stored")
	case !b.trusted:
		out = append(out, m.describeNewBucketWait())
	case m.disk.Broken() || m.basisPassed(m.disk.StuckAt()):
		out = append(out, noStateFile)
	case m.lease.Session() == "" && m.self.liveSession() != nil && m.self.liveSession().Process != m.cfg.Process:
		out = append(out, "the end of the lease that this node had before its restart")
	}
	return out
}

// missesStore reports whether the node waits for a store that it has lost. A node with a session can work without the mirror for a while.
func (m *facts) missesStore() bool {
	return m.bucket.lost != "" && (!m.bucket.ready || m.lease.Holder() == "" || m.cannotReadStore())
}

// waitFault returns the cause behind the last text of waitingFor.
func (m *facts) waitFault() fault.Fault {
	if m.phase == PhaseUp && (m.missesStore() || !m.bucket.ready) {
		return fault.NoStore
	}
	return fault.Other
}

func (m *facts) describeNewBucketWait() string {
	text := "a few seconds, in case an old instance of an app still runs: these records are new to this node"
	if m.now > m.bucket.since.Add(m.lease.Quarantine()) && m.cfg.Lease.Grace > 0 {
		text = fmt.Sprintf("more nodes, or at most %v, in case an old instance of an app still runs: these records are new to this node", m.cfg.Lease.Grace)
	}
	if doubts := m.firstBootDoubts(); len(doubts) > 0 {
		text += " (" + strings.Join(doubts, ", ") + ")"
	}
	if !m.bucket.notFirst {
		text += ". If no other node runs, --new-cluster skips this wait"
	}
	return text
}
