package remote

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/voters"
)

// drain moves all apps off a node, and keeps them off.
type drain struct{ usual }

func (drain) refresh(ctx context.Context, o *Order) error {
	o.Before = o.c.withFreshSettings(ctx, o.Before, func(a *status.App) bool { return a.Node == o.Node })
	return nil
}

// warnings names the differences of the nodes that would get the apps.
func (drain) warnings(o *Order) (lines []string) {
	successors := explain.Successors(o.Before, o.Node)
	for _, a := range o.Before.Apps {
		for _, equals := range a.Nodes {
			if slices.Contains(equals, successors[a.Name]) { // any of them may get the app
				for _, each := range equals {
					lines = append(lines, unlikeLines(o.Before, a.Name, each)...)
				}
			}
		}
	}
	return lines
}

func (drain) request(a explain.Action) service.Request {
	return service.Request{Verb: service.VerbDrain, Node: a.Node, ForMS: a.For.Milliseconds(), Reason: a.Reason, Force: a.Force, LoseData: a.LoseData}
}

func (drain) do(ctx context.Context, o *Order) error {
	err := o.c.askAny(ctx, o.Before, o.request())
	if errors.Is(err, machine.RefuseNowhere) {
		err = o.outwaitCrashes(ctx, err)
	}
	if errors.Is(err, machine.RefuseLosesData) { // the other apps have moved
		if after, _ := o.c.AwaitStatus(ctx); after != nil {
			o.say("%s%s", movesText(o.Before, after, o.Node), quorumWarning(after, o.Node))
		}
	}
	return err
}

// outwaitCrashes repeats a drain while an app keeps crashing. Each restart looks like an app that would be stopped, but
// soon it either runs, or runs nowhere and blocks no drain.
func (o *Order) outwaitCrashes(ctx context.Context, refusal error) error {
	const loopMax = time.Minute
	isCrashing := func(a status.App) bool {
		isYoung := a.State != status.AppRunning || a.Restarts > 0 && time.Since(a.Since.UTC()) < loopMax/4
		return a.Rank(o.Node) >= 0 && a.ShouldRun() && isYoung && (a.State == status.AppBackoff || a.Restarts > 0)
	}
	defer o.c.waits(ctx, Wait{Text: "a crashing app to run well, or to be given up"})()
	for began := time.Now(); errors.Is(refusal, machine.RefuseNowhere) && time.Since(began) < loopMax; {
		doc, _ := o.c.AwaitStatus(ctx) // without it, the refusal stands
		if doc == nil || !slices.ContainsFunc(doc.Apps, isCrashing) || !async.Sleep(ctx, time.Second) {
			break
		}
		refusal = o.c.askAny(ctx, doc, o.request())
	}
	return refusal
}

func (drain) await(ctx context.Context, o *Order) error {
	after := o.c.statusAfter(ctx, o.Before)
	unfollowed := o.c.awaitClientsOfDrain(ctx, o.Before, after, o.Node)
	if after != nil && o.Before.NodeState(o.Node) == status.NodeUp && after.NodeState(o.Node) == status.NodeDown {
		o.c.warn(fmt.Sprintf("%s has gone down during the drain, so some of its apps may lack their latest writes. See: regent events", o.Node))
	}
	o.say("%s", drainedText(o.Before, after, o.Node))
	return unfollowed
}

// DrainPlan is the dry run of a drain. The error says why the drain would fail; the text may still be set.
func (o *Order) DrainPlan() (text string, _ error) {
	doc := o.Before
	if !slices.ContainsFunc(doc.KnownNodes(), func(n status.Node) bool { return n.Name == o.Node }) {
		return "", fmt.Errorf("there is no node %q: %w", o.Node, service.ErrNoNode)
	}
	if !doc.Quorum.OK {
		return "", noQuorumError(doc, "drain")
	}
	steps, cause := explain.StepsOfDrain(doc, policy.Order{Name: string(o.Node), Force: o.Force, LoseData: o.LoseData})
	text = strings.Join(steps, "\n") + "\n" + quorumWarning(doc, o.Node)
	if cause != "" {
		return text, failure("drain", "the drain would be refused").WithHint(fmt.Sprintf("to see why, run: regent why %s. To stop such apps, add --force", cause))
	}
	if staying := explain.StaysWithData(doc, o.Node); !o.Force && !o.LoseData && staying != nil {
		overrule := ". To accept the loss, add --lose-data"
		if staying.Escaped.IsSet() {
			overrule = ". To move it as it is, end its work yourself, and add --lose-data"
		}
		return text, failure("drain", "some apps would stay").WithHint(explain.MoveWithoutLoss(doc, staying) + overrule)
	}
	return text, nil
}

// drainedText says where the apps have gone, and whether node n may stop now. The status after the drain may be nil.
func drainedText(before, after *status.Document, n node.Name) string {
	var text strings.Builder
	text.WriteString(movesText(before, after, n))
	state := "it runs no app"
	if after != nil && mayRunLocalAppsUnseen(after, n) {
		state = "it does not answer. If it is only cut off, its local apps run until it is back"
	}
	fmt.Fprintf(&text, "%s is drained: %s. To end that, run: regent undrain %[1]s\n", n, state)
	if after == nil {
		return text.String()
	}
	if drain := after.FindNode(n).Drain; drain != nil && drain.Until != 0 {
		fmt.Fprintf(&text, "the drain ends by itself at %s\n", before.TimeText(drain.Until))
	}
	return text.String() + quorumWarning(after, n)
}

// movesText says where the apps of node n have gone. The status after the drain may be nil.
func movesText(before, after *status.Document, n node.Name) string {
	var text strings.Builder
	unseen := after != nil && mayRunLocalAppsUnseen(after, n)
	for _, was := range before.Apps {
		now := after.FindApp(was.Name)
		switch {
		case slices.Contains(was.RunningOn, n) && !unseen:
			fmt.Fprintf(&text, "%s has stopped on %s: it is a local app\n", was.Name, n)
		case now == nil || now.Node == was.Node || was.Node != n && (was.Node != "" || now.From != n):
		case now.Node == "":
			fmt.Fprintf(&text, "%s has left %s, and runs nowhere. See: regent why %[1]s\n", was.Name, n)
		case now.StoppedAlone:
			text.WriteString(staysStoppedText(now))
		default:
			fmt.Fprintf(&text, "%s has moved to %s%s\n", was.Name, now.Node, lagText(&was, now.Node))
		}
	}
	return text.String()
}

// quorumWarning returns a line if the quorum needs node n, and else "".
func quorumWarning(doc *status.Document, n node.Name) string {
	if problem := explain.QuorumLoss(doc, n); problem != "" {
		return fmt.Sprintf("WARNING: don't stop %s now, because %s\n", n, problem)
	}
	return ""
}

func mayRunLocalAppsUnseen(doc *status.Document, name node.Name) bool {
	state := doc.FindNode(name).State
	return (state == status.NodeSuspect || state == status.NodeDown) && slices.ContainsFunc(doc.Apps, func(a status.App) bool { return a.Local() })
}

// undrain lets a node run apps again.
type undrain struct{ usual }

// warnings names the data that the apps would not find if they moved back.
func (undrain) warnings(o *Order) (lines []string) {
	for i := range o.Before.Apps {
		if a := &o.Before.Apps[i]; a.Node != o.Node && slices.Contains(slices.Concat(a.Nodes...), o.Node) {
			lines = append(lines, storageLines(o.Before, a)...)
		}
	}
	return lines
}

func (undrain) request(a explain.Action) service.Request {
	return service.Request{Verb: service.VerbUndrain, Node: a.Node, LoseData: a.LoseData}
}

func (undrain) do(ctx context.Context, o *Order) error {
	if err := o.c.askAny(ctx, o.Before, o.request()); err != nil {
		return err
	}
	knowsOrders := o.Before.Quorum.OK && o.Before.NodeState(o.Before.Node) == status.NodeUp // a node that boots has not read them
	if was := o.Before.FindNode(o.Node); was.Name != "" && !was.Drained && knowsOrders {
		o.say("%s was not drained: no change\n", o.Node)
	} else {
		o.say("%s may run apps again. Apps that prefer this node move back, unless a pause, failback or a takeover holds them. To watch them, run: regent status --watch\n", o.Node)
	}
	return nil
}

// voterDownMax is how long the command waits for a voter that does not run. A copy may take any time.
const voterDownMax = time.Minute

// await returns when the next voter may stop: this one is up and has a complete copy, or it is no longer a voter.
func (undrain) await(ctx context.Context, o *Order) error {
	n := o.Node
	if o.NoWait || !slices.Contains(o.Before.Quorum.Voters, n) {
		return nil
	}
	defer o.c.waits(ctx, Wait{Text: string(n) + " to be a voter with a complete replica"})()
	for seen := time.Now(); ; async.Sleep(ctx, RetryPause) {
		report, err := o.c.VoterReport(ctx)
		i := slices.IndexFunc(report.Voters, func(v voters.Voter) bool { return v.Node == n })
		switch {
		case ctx.Err() != nil:
			return failure("undrain", "%s is not drained, but it is no full voter yet: %w", n, context.Cause(ctx)).WithHint("stop no other voter now. To go on waiting, run this command again")
		case err != nil || i < 0:
			return err
		case report.Quorum && report.Voters[i].Complete:
			o.say("%s is a full voter: it is up, and its replica is complete\n", n)
			return nil
		case report.Voters[i].Up:
			seen = time.Now()
		case time.Since(seen) > voterDownMax:
			return failure("undrain", "%s is not drained, but it is down", n).WithHint("stop no other voter now. Start that node, and run this command again")
		}
	}
}
