package doctor

import (
	"context"
	"errors"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/checkup"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Call sends one request to a node. See service.Client.Call.
type Call func(ctx context.Context, n node.Name, r service.Request, reply any) error

// electionMax is how long a node may lack the store before that is a finding.
const electionMax = 3 * time.Second

// AfterElection asks for the status again while its node may get the store soon. People run the doctor right after they have started a node.
func AfterElection(ctx context.Context, doc *status.Document, ask func(context.Context) (*status.Document, error)) *status.Document {
	ctx, cancel := context.WithTimeout(ctx, electionMax)
	defer cancel()
	for doc.MayGetStoreSoon() && async.Sleep(ctx, 100*time.Millisecond) {
		if later, err := ask(ctx); err == nil {
			doc = later
		}
	}
	return doc
}

// Answer is what a node has found on its machine, or why it has not answered.
type Answer struct {
	Node    node.Name
	Machine *checkup.Machine // nil if Err is set
	Err     error
}

// examineMax is longer than the time that a node waits for its disks.
const examineMax = 5 * time.Second

// Examine asks the nodes at once to examine their machines.
func Examine(ctx context.Context, call Call, nodes []node.Name) []Answer {
	ctx, cancel := context.WithTimeout(ctx, examineMax)
	defer cancel()
	return async.Map(nodes, func(n node.Name) Answer {
		var m checkup.Machine
		if err := call(ctx, n, service.Request{Verb: service.VerbStatus, Examine: service.ExamineMachine}, &m); err != nil {
			return Answer{Node: n, Err: err}
		}
		m.Node = n
		return Answer{Node: n, Machine: &m}
	})
}

// Unexamined says why there are no facts about the node's machine.
func (a Answer) Unexamined() Check {
	name, host := "machine of "+string(a.Node), a.Node.Host()
	switch {
	case service.Code(a.Err) == service.CodeBadRequest:
		hint := "upgrade the node, or run on machine " + host + ": regent doctor --config FILE --sname " + string(a.Node)
		return Check{Name: name, Result: Skipped, Detail: "the node is too old to examine its machine", Hint: hint}
	case errors.Is(a.Err, service.ErrNoNode):
		return warning(name, trouble.ToStartNodes(a.Node), "%s is down", a.Node)
	}
	hint := "read the node's log. On machine " + host + ", run: journalctl -u regent"
	if errors.Is(a.Err, service.ErrUnanswered) {
		return warning(name, hint, "%s does not answer. It may be frozen or cut off", a.Node)
	}
	return warning(name, hint, "%v", a.Err)
}
