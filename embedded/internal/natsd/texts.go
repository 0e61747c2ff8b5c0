package natsd

import (
	"strings"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/internal/lazy"
)

// nats-server passes only text to its logger, and its health check returns only text.

var (
	ordinary = lazy.Compile(`^(` + strings.Join([]string{
		"Error trying to connect to route",
		"Waiting for routing to be established",
		"JetStream has not established contact with a meta leader",
		"Metalayer blocking snapshot",
		"Catchup for stream",
		"TLS certificate chain and hostname of solicited routes", // package cred verifies these certificates instead
		`RAFT \[.*\] Falling behind in health check`,             // normal at a boot; the node reports a copy that stays behind
		`RAFT \[.*\] Health check OK`,
	}, "|") + `)`)
	badCatchup     = lazy.Compile(`^RAFT \[\S+ - (\S+)\] Expected first catchup entry`)
	stalled        = lazy.Compile(`^JetStream cluster stream '\S+ > (\S+)' has NO quorum`)
	aboutConn      = lazy.Compile(`(?s)^(\S+) - ([rc])id:\d+ - (.*)$`) // rid: a route; cid: a client
	handshakeError = lazy.Compile(`(?s)^TLS .*?handshake error: (.*)$`)
	violation      = lazy.Compile(`^.* - (Publish|Subscription) Violation - (.*)$`)
)

// Line is the meaning of a line of the server's log.
type Line struct {
	Ordinary     bool   // the server logs this warning or error in normal operation
	NotAccepting bool   // the result of StopAccepting for ClusterPort
	Truncating   string // a raft group that removes entries from its log, and then waits for a catch-up
	Stalled      string // a stream without a quorum

	Addr    string // set if the line is about one connection
	Route   bool   // that connection is to another server
	Problem Problem
}

// Problem is what has gone wrong with one connection.
type Problem struct {
	Kind ProblemKind // "": any other
	Text string
}

// ProblemKind classifies a Problem.
type ProblemKind string

// The kinds of problems.
const (
	Handshake    ProblemKind = "handshake"    // the text is an error of crypto/tls
	Publish      ProblemKind = "publish"      // to a forbidden subject
	Subscription ProblemKind = "subscription" // to a forbidden subject
	Login        ProblemKind = "login"
	Full         ProblemKind = "full"     // too many connections
	Filtered     ProblemKind = "filtered" // regent has not passed a command on to the server
)

// ParseLine reads a line of the server's log.
func ParseLine(text string) Line {
	line := Line{Ordinary: ordinary.MatchString(text), NotAccepting: strings.HasPrefix(text, "Temporary Route Accept Error")}
	if m := badCatchup.FindStringSubmatch(text); m != nil {
		line.Truncating = m[1]
	} else if m := stalled.FindStringSubmatch(text); m != nil {
		line.Stalled = m[1]
	} else if m := aboutConn.FindStringSubmatch(text); m != nil {
		line.Addr, line.Route, line.Problem = m[1], m[2] == "r", parseProblem(m[3])
	}
	return line
}

func parseProblem(text string) Problem {
	switch handshake, forbidden := handshakeError.FindStringSubmatch(text), violation.FindStringSubmatch(text); {
	case handshake != nil:
		return Problem{Handshake, handshake[1]}
	case forbidden != nil:
		return Problem{ProblemKind(strings.ToLower(forbidden[1])), forbidden[2]}
	case strings.Contains(text, server.ErrAuthentication.Error()):
		return Problem{Login, text}
	case strings.Contains(text, "connections exceeded"):
		return Problem{Full, text}
	}
	return Problem{Text: text}
}

// WhyBehind returns the cause in a health error about a stream.
func WhyBehind(e server.HealthzError) string {
	_, why, _ := strings.Cut(e.Error, "is not current: ")
	return why
}

// Corrupt reports whether a health error says that the files of a stream are damaged.
func Corrupt(e server.HealthzError) bool { return strings.Contains(e.Error, "corrupt") }
