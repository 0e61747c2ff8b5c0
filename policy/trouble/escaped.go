package trouble

import (
	"fmt"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Words about an app that has handed work to a daemon.

// MayStillRun says why a standby can't run such an app.
func MayStillRun(e policy.Escaped) string {
	return fmt.Sprintf("the work that %s has started from %s may still run", e.Program, e.Node)
}

// WouldRunTwice is WouldLose for such an app.
func WouldRunTwice(app policy.App, on node.Name, e policy.Escaped) string {
	return fmt.Sprintf("%s would run twice if it started on %s: regent can't stop the work that %s has started from %s", app, on, e.Program, e.Node)
}

// ToMendEscape is MoveWithoutLoss for such an app.
const ToMendEscape = "To let it move, change the app as regent status --check says"

// ToOverruleEscape offers a command that moves such an app all the same.
func ToOverruleEscape(command string) string {
	return "To move it as it is, end that work yourself, and run: " + command
}

// ToMoveEscaped is ToMoveData for such an app.
func ToMoveEscaped(app policy.App, to node.Name) string {
	return ToMendEscape + ". " + ToOverruleEscape(fmt.Sprintf("regent takeover %s --to %s --lose-data", app, to))
}

// ToAcceptEscape is ToAcceptLoss for such an app.
func ToAcceptEscape(app policy.App, on node.Name) string {
	return fmt.Sprintf("If you are sure that this work has ended, run: regent accept %s --on %s", app, on)
}
