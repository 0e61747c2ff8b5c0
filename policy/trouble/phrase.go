package trouble

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// This file has the words of the status that several packages write.

// DataNotChecked is the error of a candidate with status.StandingUnchecked that can't tell yet whether it has the app's data.
const DataNotChecked = "the nodes have not looked at the app's data yet"

// DataNotNamed is the error of a candidate with status.StandingNoData that could not check the app's data.
const DataNotNamed = "its file lacks the key data, which other nodes have. Copy their file there, and run: regent apply"

// WaitsForData begins the error of an app that no node can run. A node and its reason follow.
const WaitsForData = "waits for its data. On "

// CrashLoop begins the error of a node that has given an app up after too many crashes.
const CrashLoop = "crash loop: "

// Untried begins the error of a node that counts as failed, although it has only looked at what the app needs.
const Untried = "a start would fail: "

// Behind returns a lag in words.
func Behind(lag time.Duration) string {
	return max(lag.Round(time.Second), time.Second).String() + " behind"
}

// AfterFailedRehearsal is the advice for a node that has failed.
func AfterFailedRehearsal(app policy.App, n node.Name) string {
	return fmt.Sprintf("Fix the cause, then run: regent rehearse %s --on %s. To forget the result, run: regent reset %[1]s", app, n)
}

// MayStillBeMounted follows the name of an app in its error, if a failed unmount blocks it on all nodes.
const MayStillBeMounted = " starts nowhere, because its disk may still be mounted: "

// WouldLose says what a start on an incomplete copy costs.
func WouldLose(app policy.App, on, holder node.Name) string {
	return fmt.Sprintf("%s has only an incomplete copy of the data, so %s would lose its latest writes on %s", on, app, holder)
}

// Lacks says why a standby can't run an app that has stranded state.
func Lacks(holder node.Name, dirs []string) string {
	return fmt.Sprintf("it lacks the state that %s has in %s", holder, strings.Join(dirs, ", "))
}

// WouldLeave is WouldLose for stranded state.
func WouldLeave(app policy.App, on, holder node.Name, dirs []string) string {
	return fmt.Sprintf("%s would start on %s without the state that %s has in %s", app, on, holder, strings.Join(dirs, ", "))
}

// StayedBehind says what an app lacks after it has left some files that its keys don't name.
func StayedBehind(holder node.Name, dirs []string) string {
	return fmt.Sprintf("%s%s%s, because the key data does not name that", strings.Join(dirs, ", "), stayedBehind, holder)
}

const stayedBehind = " has stayed behind on "

// SaysStayedBehind reports whether the text of an event has the phrase of StayedBehind. The history has no field for that.
func SaysStayedBehind(text string) bool { return strings.Contains(text, stayedBehind) }

// ToAcceptLoss is the advice for an app that waits for its data.
func ToAcceptLoss(app policy.App, on node.Name) string {
	return fmt.Sprintf("To accept the loss, run: regent accept %s --on %s", app, on)
}

// ToAwaitCopies is the advice for voters with an incomplete copy of the records.
const ToAwaitCopies = "stop no other voter until these replicas are complete. To check again, run: regent doctor"

var peerName = lazy.Compile(`^peer\d+@`)

// IsPeer reports whether a node is the voter inside a "regent run --peers".
func IsPeer(n node.Name) bool { return peerName.MatchString(string(n)) }

// ToStartNodes is the advice for nodes that are down.
func ToStartNodes(nodes ...node.Name) string {
	var names, hosts []string
	for _, n := range nodes {
		names = append(names, string(n))
		hosts = append(hosts, n.Host())
	}
	if slices.ContainsFunc(nodes, IsPeer) {
		return "start regent run with --peers again, for " + strings.Join(names, ", ")
	}
	slices.Sort(hosts)
	return fmt.Sprintf("start %s. On machine %s, run: systemctl start regent", strings.Join(names, ", "), strings.Join(slices.Compact(hosts), ", "))
}

// NotCompared is the note of an apply about a node that does not answer.
func NotCompared(n node.Name) string {
	return fmt.Sprintf("%s does not answer, so its files were not compared. Copy the file there. When the node is back, run: regent apply", n)
}

// ToApplyUnread is the advice for a node whose configuration is not the applied one, and whose program reads no files again.
const ToApplyUnread = "If the node's configuration is old, restart it with the new one. If it is new, run: regent config apply FILE"

// OneLine removes line breaks and control characters: the text may come from any program.
func OneLine(s string) string {
	if s = strings.TrimSpace(s); IsPrintableASCII(s) {
		return s
	}
	s = strings.ReplaceAll(s, "\n", "; ")
	return strings.Join(strings.FieldsFunc(s, func(r rune) bool { return unicode.In(r, unicode.Cc, unicode.Bidi_Control) }), " ")
}

// IsPrintableASCII is true of most lines of a history or a log. They need no cleaning, which costs much more than this test.
func IsPrintableASCII(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' })
}

// KilledInStop is the report of an app that has not stopped in time.
func KilledInStop(cause error) Trouble {
	return Trouble{Kind: Killed, Text: fmt.Sprintf("it was killed in a planned stop, and may have lost unsaved data: %v", cause)}
}

// ServerIsOpen is the trouble of the kind OpenServer.
var ServerIsOpen = Trouble{
	Kind:   OpenServer,
	Text:   "the external NATS has neither TLS nor a login, so anybody on the network can control the cluster",
	Advice: "Give its servers a login. First read docs/nats.md, If your servers already have streams",
}

var plainWord = lazy.Compile(`^[\w@%+=:,./-]+$`)

// ShellWord quotes a word for a command that people copy into a shell.
func ShellWord(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
