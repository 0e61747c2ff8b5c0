package run

import (
	"context"
	"crypto/tls"
	"encoding/json"

	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Application is an app written in Go. Package manager describes it.
type Application interface {
	Start(ctx context.Context, s Start) error
	Run(ctx context.Context) error
}

// PhaseStarter is an Application with start phases (OTP: Module:start_phase/3). The phases of the
// app's specification are called in order. An error fails the start. Without this interface phases
// are ignored. A phase with Phase.Of belongs to an included app and is called on that app: see
// Includer.
type PhaseStarter interface {
	StartPhase(ctx context.Context, phase policy.Phase, s Start) error
}

// Includer is an Application that contains other apps (OTP: included_applications). Its Start method
// must start the included apps. The node calls the start phases of an included app on the value that
// Included returns for that app. If that value is nil, the start fails.
type Includer interface {
	Included(app policy.App) PhaseStarter
}

// PrepStopper is an Application that prepares for its stop (OTP: Module:prep_stop/1). The node calls
// PrepStop before it cancels the app's context, also if Run has returned by itself. ctx ends with the
// stop timeout or a kill. PrepStop must then return at once: see KillGrace.
type PrepStopper interface {
	PrepStop(ctx context.Context)
}

// Stopper is an Application that cleans up after Run has returned (OTP: Module:stop/1). ctx ends with
// the stop timeout or a kill. Stop must then return at once: see KillGrace. The node only reports an error
// from Stop.
type Stopper interface {
	Stop(ctx context.Context) error
}

// Predecessor is an Application that passes its state to its successor, which gets it as Start.Payload. The node
// calls HandOver after Run has returned and before Stop. ctx is as for Stop. The node reports an error, and
// then passes nothing on. The state may have at most policy.HandoverMax bytes.
type Predecessor interface {
	HandOver(ctx context.Context) (state []byte, err error)
}

// Func makes an Application of one function. The app is started when the function is called, and
// ended when it returns. The context and the result are those of Run.
func Func(run func(ctx context.Context, s Start) error) Application {
	return &function{run: run}
}

type function struct {
	run   func(ctx context.Context, s Start) error
	start Start
}

func (f *function) Start(_ context.Context, s Start) error { f.start = s; return nil }
func (f *function) Run(ctx context.Context) error          { return f.run(ctx, f.start) }

// Start has the data that an instance gets when it starts. Package manager describes the fields.
type Start struct {
	App       policy.App
	Node      node.Name
	Cluster   string
	Session   policy.Session
	Epoch     policy.Epoch
	StartType policy.StartType
	From      node.Name
	Args      json.RawMessage
	Phases    []policy.Phase
	NATS      *NATS        `json:"-"`
	Payload   []byte       `json:"-"` // only apps in Go get this field and the next two
	Processes *proc.System `json:"-"`
	Owner     Owner        `json:"-"`

	// Deprecated: Use StartType.
	Kind policy.StartType `json:"-"`
	// Deprecated: Provisional is always false, because instances never overlap.
	Provisional bool `json:"-"`
}

// Owner is the *manager.Node that runs an instance.
type Owner interface{ Processes() *proc.System }

// NATS has the connection data for the app's own account in the cluster's NATS. The account is
// separate from all others. The app may use all subjects, and create streams and key-value buckets.
// With the client library for Go:
//
//	nats.Connect(s.NATS.URL, nats.UserJWT(s.NATS.Token, s.NATS.Sign),
//		nats.Secure(s.NATS.TLS()), nats.CustomInboxPrefix(s.NATS.Inbox))
type NATS struct {
	URL   string // servers, separated by commas
	Inbox string // prefix of the subjects for replies
	Store string // the app can't delete a stream or a bucket with this name
	Token func() (string, error)
	Sign  func(nonce []byte) ([]byte, error)
	TLS   func() *tls.Config

	// Deprecated: Use Store.
	Stream string
}
