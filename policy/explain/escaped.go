package explain

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Words about an app that stays on its node, because it has handed work to a daemon. The hold is that of stranded state, but
// the advice differs.

// escapedWork reads the app's record, and no remark. So the trouble stays while the node is down.
func (f *finder) escapedWork(a *status.App) {
	e := a.Escaped
	if !e.IsSet() || e.App != a.Name {
		return
	}
	toEnd := "Then end that work"
	if len(e.Guests) > 0 {
		var pids []string
		for _, guest := range e.Guests {
			pids = append(pids, strconv.Itoa(guest.PID))
		}
		toEnd = "Then look for that work among these processes, and end it: " + strings.Join(pids, ", ") // some may belong to others
	}
	f.add(trouble.Trouble{
		Kind: trouble.Escapes, App: a.Name, Node: e.Node,
		Text:   fmt.Sprintf("%s stays on %s: it has used %s, whose work runs outside of regent and would run twice", a.Name, e.Node, e.Program),
		Advice: fmt.Sprintf("Stop the app, and change it: %s. %s", config.Escape(e.Program).Hint(), toEnd), // or its restart would begin the work again
	})
}

// MoveWithoutLoss is trouble.MoveWithoutLoss for whatever holds the app.
func MoveWithoutLoss(d *status.Document, a *status.App) string {
	if a.Escaped.IsSet() {
		return trouble.ToMendEscape
	}
	return trouble.MoveWithoutLoss(Mover(d, a))
}

// ToMove is trouble.ToMoveData for whatever holds the app.
func ToMove(a *status.App, by trouble.Copier, to node.Name) string {
	if a.Escaped.IsSet() {
		return trouble.ToMoveEscaped(a.Name, to)
	}
	return trouble.ToMoveData(by, a.Name, to)
}

// toAccept is trouble.ToAcceptLoss for whatever holds the app.
func toAccept(a *status.App, on node.Name) string {
	if a.Escaped.IsSet() {
		return trouble.ToAcceptEscape(a.Name, on)
	}
	return trouble.ToAcceptLoss(a.Name, on)
}
