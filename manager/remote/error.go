package remote

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// The exit codes that the errors of this package have. The command line has more.
const (
	Failed      = 1 // any other failure
	Invalid     = 2 // the request is malformed
	Forbidden   = 4 // the login lacks the right
	NoCluster   = 5 // no node answers, or there is no quorum
	OtherVoters = 6 // a file names other voters than the cluster has
)

// Error says why a command has failed, and what the person can do. The command line prints "regent: WHAT: ERR", and the hint below it.
type Error struct {
	Code int    // the exit code; always set it, because 0 means success
	What string // what the command tried; may be empty
	Err  error
	Hint string // may be empty

	LastLines []string // of the apps that have caused it
}

func (e *Error) Error() string {
	if e.What == "" {
		return e.Err.Error()
	}
	return e.What + ": " + e.Err.Error()
}

func (e *Error) Unwrap() error { return e.Err }

// WithHint sets the hint, and returns e.
func (e *Error) WithHint(hint string) *Error {
	e.Hint = hint
	return e
}

func failure(what, format string, args ...any) *Error {
	return &Error{Code: Failed, What: what, Err: fmt.Errorf(format, args...)}
}

// Join joins errors. The exit code and the hint are those of the first one.
func Join(errs []error) error {
	err := errors.Join(errs...)
	if first, ok := errors.AsType[*Error](err); ok {
		return &Error{Code: first.Code, Err: err, Hint: first.Hint}
	}
	return err
}

// JoinOfNodes is like Join, for one error or nil from each node. One error names all nodes that gave the same answer.
// Other nodes quote a failure with the name of its node. That counts as the same answer, and is kept.
func JoinOfNodes(nodes []node.Name, errs []error) error {
	seen := map[string]*Error{}
	for i, err := range errs {
		e, ok := errors.AsType[*Error](err)
		if !ok {
			continue
		}
		text := e.Err.Error()
		for _, n := range nodes {
			text = strings.Replace(text, ": "+string(n)+": ", ": ", 1)
		}
		first := seen[text]
		if first == nil {
			seen[text] = e
			continue
		}
		first.What, errs[i] = first.What+", "+string(nodes[i]), nil
		if text != e.Err.Error() {
			first.Err = e.Err
		}
	}
	return Join(errs)
}

// ErrTimeout is the cause of a context whose time the person has limited.
var ErrTimeout = errors.New("not done in time")

// Unfinished reports whether a command has ended before the result was known. The cluster may keep working on it.
func Unfinished(err error) bool {
	causes := []error{service.ErrUnanswered, service.ErrNoQuorum, ErrTimeout, context.Canceled, context.DeadlineExceeded}
	return service.Code(err) == service.CodeUnavailable || slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}

// Describe returns an error with its hint, for a screen that has only one line for both.
func Describe(err error) string {
	if Unfinished(err) {
		return fmt.Sprintf("the result is unknown, and the cluster may keep working on the command (%v)", err)
	}
	if e, ok := errors.AsType[*Error](err); ok && e.Hint != "" {
		return err.Error() + ". Hint: " + e.Hint
	}
	return err.Error()
}

const hintNotLoaded = "to list the apps, run: regent apps. If you have just added the app to the files, run: regent apply"

// RequestError adds an exit code and a hint to the error of a request to node n.
func RequestError(n node.Name, verb string, err error) error {
	e := &Error{Code: Failed, What: fmt.Sprintf("%s on %s", verb, n), Err: err}
	switch code := service.Code(err); {
	case err == nil:
		return nil
	case errors.Is(err, service.ErrNoQuorum):
		e.Code = NoCluster
		e.Hint = "a majority of the voters must run and reach one another. To see which are down, run: regent status"
	case code == service.CodeUnavailable:
		e.Code = NoCluster
	case code == service.CodeBadRequest:
		e.Code = Invalid
	case code == service.CodeForbidden:
		e.Code = Forbidden
		e.Hint = "ask somebody who has the cookie to run: regent cookie creds --role ROLE --name NAME --dir DIR"
	case errors.Is(err, machine.RefuseVoters):
		e.Code = OtherVoters
	case errors.Is(err, machine.RefuseNotLoaded):
		e.Hint = hintNotLoaded
	case errors.Is(err, service.ErrNoNode):
		e.Hint = "to list the nodes, run: regent nodes"
	case errors.Is(err, service.ErrUnanswered), errors.Is(err, ErrTimeout), errors.Is(err, context.Canceled):
		e.Hint = "the cluster may keep working on this command. To check, run: regent status"
	}
	return e
}

// explainRefusal turns a refusal of node n into a sentence, and returns other errors unchanged. Nodes send
// "KIND: DETAIL".
func (c *Command) explainRefusal(ctx context.Context, n node.Name, app policy.App, err error) error {
	e, ok := errors.AsType[*service.Error](err)
	if !ok {
		return err
	}
	text := strings.TrimPrefix(e.Description, string(e.Kind)+": ")
	switch e.Kind {
	case machine.RefuseAlreadyStarted, machine.RefuseNotStarted, machine.RefuseRunsHere:
		text = fmt.Sprintf("%s is %s", app, e.Kind)
	case machine.RefuseRemoved, machine.RefuseUndefined, machine.RefuseMismatch:
		first, _, _ := strings.Cut(text, ". ")
		text = fmt.Sprintf("%s (%s)%s", first, e.Kind, text[len(first):])
	case machine.RefuseNotRunning, machine.RefuseBlocked, machine.RefuseNowhere, machine.RefuseUnfit, machine.RefuseLosesData, machine.RefuseNodeInUse, machine.RefuseShorter: // the detail is a whole sentence
	case machine.RefuseStopped:
		if text != string(app) {
			return err
		}
		text = fmt.Sprintf("another command has stopped %s meanwhile. See: regent why %[1]s", app)
	case machine.RefuseNoNode:
		text = fmt.Sprintf("there is no node %q. To list the nodes, run: regent nodes", text)
	case machine.RefuseNotLoaded:
		var known []status.App
		if doc := c.StatusOf(ctx, n); doc != nil {
			known = doc.Apps
		}
		text = unknownApp(app, known).Error()
	default:
		return err
	}
	return &service.Error{Code: e.Code, Description: text, Kind: e.Kind}
}

// unknownApp says that an app does not exist, and suggests a known app with a similar name.
func unknownApp(app policy.App, known []status.App) error {
	var names []string
	for _, a := range known {
		if a.Name != app {
			names = append(names, string(a.Name))
		}
	}
	text := fmt.Sprintf("there is no app %q (%s)", app, machine.RefuseNotLoaded)
	if similar := config.MostSimilar(string(app), names); similar != "" {
		text += fmt.Sprintf(". Did you mean %q?", similar)
	}
	return errors.New(text)
}

// RequireApp returns an app, or says why the nodes have none of that name.
func RequireApp(doc *status.Document, app policy.App) (*status.App, error) {
	if a := doc.FindApp(app); a != nil {
		return a, nil
	}
	if i := slices.IndexFunc(doc.Singletons, func(a status.App) bool { return a.Name == app }); i >= 0 {
		hint := "start and stop the processes of regent run instead. To list them, run: regent why "
		if doc.Singletons[i].IsFunction() {
			hint = "change the program, or start and stop its replicas. To list them, run: regent why "
		}
		return nil, failure("", "%s belongs to %s, so the nodes don't control it", app, doc.Singletons[i].RunBy()).WithHint(hint + string(app))
	}
	if doc.Node == "" {
		err := fmt.Errorf("no node of cluster %q answers, and %s has not run under regent run or in a Go program", doc.Cluster, app)
		return nil, &Error{Code: NoCluster, Err: err, Hint: "start the nodes. Or, on a new NATS, wait: the first candidate starts after one lease"}
	}
	return nil, &Error{Code: Failed, Err: unknownApp(app, doc.Apps), Hint: hintNotLoaded}
}

// CheckNodesExist refuses a misspelled node. A forecast would say that nothing happens without that node.
func CheckNodesExist(d *status.Document, nodes []node.Name) error {
	var known []string
	for _, n := range d.KnownNodes() {
		known = append(known, string(n.Name))
	}
	for _, n := range nodes {
		if slices.Contains(known, string(n)) {
			continue
		}
		text := fmt.Sprintf("there is no node %q", n)
		if similar := config.MostSimilar(string(n), known); similar != "" {
			text += fmt.Sprintf(". Did you mean %q?", similar)
		}
		return failure("", "%s", text).WithHint("to list the nodes, run: regent nodes --known")
	}
	return nil
}

// notRunningError returns the error of a command that needs a running app. The hint says why the app does
// not run, and what helps.
func notRunningError(doc *status.Document, a *status.App, command string) error {
	why := explain.WhyOf(doc, a)
	err := failure(command, "%s", why.Now).WithHint(why.Rule)
	if !doc.Quorum.OK {
		err.Code = NoCluster
	}
	return err
}

func noQuorumError(doc *status.Document, command string) error {
	return &Error{Code: NoCluster, What: command, Err: errors.New(doc.Quorum.Problem())}
}
