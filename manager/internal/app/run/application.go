package run

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"time"

	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Application is an app written in Go. Package manager describes it.
type Application interface {
	Start(ctx context.Context, s Start) error
	Run(ctx context.Context) error
}

// The optional methods of an Application. Package manager describes them.
type (
	PhaseStarter interface {
		StartPhase(ctx context.Context, phase policy.Phase, s Start) error
	}
	Includer interface {
		Included(app policy.App) PhaseStarter
	}
	PrepStopper interface{ PrepStop(ctx context.Context) }
	Stopper     interface {
		Stop(ctx context.Context) error
	}
	Predecessor interface {
		HandOver(ctx context.Context) (state []byte, err error)
	}
)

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
	Due       time.Time    `json:",omitzero"`
	NATS      *NATS        `json:"-"`
	Payload   []byte       `json:"-"` // only apps in Go get this field and the next two
	Processes *proc.System `json:"-"`
	Owner     Owner        `json:"-"`
}

// Owner is the *manager.Node that runs an instance.
type Owner interface{ Processes() *proc.System }

// NATS has the connection data for the app's own account in the cluster's NATS. The account is
// separate from all others. The app may use all subjects, and create streams and key-value buckets.
// With the client library for Go:
//
//	nats.Connect(s.NATS.URL, nats.UserJWT(s.NATS.Token, s.NATS.Sign),
//		nats.Secure(s.NATS.TLS()), nats.CustomInboxPrefix(s.NATS.Inbox),
//		nats.MaxReconnects(-1), nats.IgnoreAuthErrorAbort(), nats.PingInterval(time.Second))
//
// With several voters, the URL is a port of the app's own node. The node leads it to a voter that works.
type NATS struct {
	URL   string // valid on this machine, until the node ends
	Inbox string // prefix of the subjects for replies
	Store string // the app can't delete a stream or a bucket with this name
	Token func() (string, error)
	Sign  func(nonce []byte) ([]byte, error)
	TLS   func() *tls.Config
}
