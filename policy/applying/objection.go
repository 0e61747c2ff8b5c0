package applying

// Could a node boot with a file, and what may the operator overrule?

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// UntriedFlag is the flag of "regent apply" that accepts each Objection with Untried.
const UntriedFlag = "allow-untried"

// Objection is a reason why a node could not boot with a file now.
type Objection struct {
	Cause   string `json:"cause"`
	Untried bool   `json:"untried,omitempty"` // the file may be right, if a planned change comes before the boot
	// Awaits is set if the machine of another voter has answered, and only lacks the listener.
	Awaits Listener `json:"awaits,omitzero"`
}

// Listener is an address at which a voter will listen after its restart.
type Listener struct {
	Node    node.Name `json:"node"`
	Address string    `json:"address"`
}

// Trial is what a node has found out about its next boot.
type Trial struct {
	Objections []Objection `json:"objections,omitempty"`
	Listeners  []Listener  `json:"listeners,omitempty"` // its own, as far as it could open them
}

// Refuse adds an objection that nobody can overrule.
func (t *Trial) Refuse(format string, args ...any) {
	t.Objections = append(t.Objections, Objection{Cause: fmt.Sprintf(format, args...)})
}

// Doubt adds an objection that a planned change may remove.
func (t *Trial) Doubt(format string, args ...any) {
	t.Objections = append(t.Objections, Objection{Cause: fmt.Sprintf(format, args...), Untried: true})
}

// Causes returns the objections with or without Untried. It leaves out those that wait for one of the listeners.
func (t Trial) Causes(untried bool, coming []Listener) (causes []string) {
	for _, o := range t.Objections {
		if o.Untried == untried && !slices.Contains(coming, o.Awaits) && !slices.Contains(causes, o.Cause) {
			causes = append(causes, o.Cause)
		}
	}
	return causes
}

// WithCause returns a copy in which each objection has this cause. The real ones may quote secrets.
func WithCause(t Trial, cause string) Trial {
	t.Objections = slices.Clone(t.Objections)
	for i := range t.Objections {
		t.Objections[i].Cause = cause
	}
	return t
}

// Refusal returns the objections that the command may not overrule. It judges the others itself.
func (t Trial) Refusal() error {
	if causes := t.Causes(false, nil); len(causes) > 0 {
		return errors.New("the node could not boot with the file: " + strings.Join(causes, "; "))
	}
	return nil
}

// harmlessWait is how long a boot may wait in vain for an optional node, as it does while a machine is being added.
const harmlessWait = policy.Timeout(time.Minute)

// awaited returns the nodes without which a boot ends or stalls.
func awaited(s policy.Sync) []node.Name {
	switch {
	case !s.Defined:
		return nil
	case s.Timeout == policy.Infinite || s.Timeout > harmlessWait:
		return slices.Concat(s.Mandatory, s.Optional)
	}
	return s.Mandatory
}

// CheckSync objects to the nodes for which a boot would wait in vain. known has the nodes that the cluster has seen. One of
// them may be down if the node awaits it already: otherwise no file could be applied during an outage.
func CheckSync(t *Trial, self node.Name, used, next policy.Sync, known []status.Node) {
	for _, name := range awaited(next) {
		key, result := "sync.optional", "wait for it until sync.timeout"
		if slices.Contains(next.Mandatory, name) {
			key, result = "sync.mandatory", "not boot without it"
		}
		i := slices.IndexFunc(known, func(n status.Node) bool { return n.Name == name })
		switch meant := misspelled(name, known); {
		case name == self:
		case i < 0 && meant != "":
			t.Refuse("%s has %s, but the node on that machine is %s. Correct the name, or start that node first", key, name, meant)
		case i < 0:
			t.Doubt("%s has %s, which is no node of the cluster, and a node would %s", key, name, result)
		case known[i].Hidden:
			t.Refuse("%s has %s, but a hidden node never counts as up", key, name)
		case !known[i].State.Alive() && !slices.Contains(awaited(used), name):
			t.Doubt("%s has %s, which is down, and a node would %s", key, name, result)
		}
	}
}

// misspelled returns the node on the host of an unknown name, if all nodes of the cluster differ only in their hosts.
func misspelled(name node.Name, known []status.Node) (meant node.Name) {
	known = slices.DeleteFunc(slices.Clone(known), func(n status.Node) bool { return n.Hidden })
	for _, n := range known {
		if len(known) == 1 || n.Name.Base() != known[0].Name.Base() {
			return ""
		}
		if n.Name.Host() == name.Host() {
			meant = n.Name
		}
	}
	return meant
}

// CheckMember objects if a file forgets a voter or a machine that still runs. A node that only leaves the lists of apps boots as before.
func CheckMember(t *Trial, self node.Name, isVoter bool, used, next *config.Config) {
	hadHost := used.Hosts[self.Host()] != ""
	switch {
	case slices.Contains(next.Nodes(), self), next.Hosts[self.Host()] != "":
	case isVoter && len(used.Servers) > 0 && slices.Contains(used.Nodes(), self):
		t.Doubt("the file no longer names %s, which is a voter. First name the new voters with regent voters", self)
	case hadHost && slices.Contains(used.Nodes(), self):
		t.Doubt("the file no longer names %s, which still runs. First drain and stop that node", self)
	}
}
