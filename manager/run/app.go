package run

import (
	"crypto/tls"
	"encoding/json"
	"errors"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// ErrFenced is the cause of a killed instance's context: the node has lost the right to run the
// app. Another wrapped error may give the reason.
var ErrFenced = errors.New("fenced: the right to run the app has ended")

// ErrStopped is the cause of a stopping instance's context.
var ErrStopped = errors.New("app is being stopped")

// ErrStopTimeout is the cause of the kill after a stop that took longer than the stop timeout.
var ErrStopTimeout = errors.New("not stopped within the stop timeout")

// Start has the data that an instance gets when it starts (OTP: the arguments of Module:start/2).
type Start struct {
	App     policy.App
	Node    node.Name // the node that runs the instance
	Cluster string
	Session policy.Session // of the node
	Epoch   policy.Epoch   // fencing token of this start
	Kind    policy.StartKind
	From    node.Name // the previous node in a failover or takeover; empty for a normal start
	Args    json.RawMessage
	Phases  []policy.Phase
	// NATS has the connection data for the cluster's NATS, with the rights of the app. It is nil if
	// the cluster uses an external NATS.
	NATS *NATS
}

// NATS has the connection data for the app's own account in the cluster's NATS. The account is
// separate from all others. The app may use all subjects, and create streams and key-value buckets.
// With the client library for Go:
//
//	nats.Connect(s.NATS.URL, nats.UserJWT(s.NATS.Token, s.NATS.Sign),
//		nats.Secure(s.NATS.TLS()), nats.CustomInboxPrefix(s.NATS.Inbox))
type NATS struct {
	URL   string // servers, separated by commas
	Inbox string // prefix of the subjects for replies
	Store string // name of the one stream, and of the one bucket, that no instance of the app can delete
	Token func() (string, error)
	Sign  func(nonce []byte) ([]byte, error)
	TLS   func() *tls.Config
}

// Runner starts instances of one app. The caller must wait until the previous instance has ended.
type Runner interface {
	// Start starts an instance and returns at once. Errors are in the instance's Exit.
	Start(s Start) Instance
}

// Instance is one copy of an app. It exists from the beginning of its start.
type Instance interface {
	// Started is closed when the app is started. If the start fails, it is never closed.
	Started() <-chan struct{}
	// Done is closed when everything of the instance is confirmed gone.
	Done() <-chan struct{}
	// Exit waits for Done and returns how the instance ended.
	Exit() Exit
	// Stop asks the instance to end, and kills it after the stop timeout. It returns at once.
	Stop()
	// Kill ends the instance immediately, with cause as the reason. It returns at once.
	Kill(cause error)
}

// Exit says how an instance ended.
type Exit struct {
	// Started is false when the start failed; Err says why.
	Started bool
	Err     error
	// Normal means that the app ended by itself without an error, or by Stop within the timeout. If
	// a transient app ends and Normal is false, its node ends too.
	Normal bool
	// Reason is for people: one line, and after a panic also the stack.
	Reason string
}
