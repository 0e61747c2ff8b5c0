// Package manager runs a regent node, for cmd/regent and for your own Go program.
//
// Write an [Application], call [Main] first in main, and then [New] and [Node.Run]. Three such programs with the same
// configuration and cookie form a cluster, and the app runs on one of them. Voters run a NATS server inside.
// For most programs, the package at the module's root is enough. docs/embed.md leads to a whole program for each,
// and package managertest runs a cluster in a test.
//
// A program can also start and move apps itself. It waits for Connected first, then calls StartApp,
// StopApp, Takeover, Permit, Load and so on. These are the calls of OTP's application module;
// docs/erlang.md has a table. ApplyConfig and LoadDistributed change the specification of a
// running cluster.
//
// After a pause of its machine, an old instance of an app may still run for a moment. The database or
// service that the app writes to can recognize that instance by its old epoch, and refuse it: see
// docs/guarantee.md. With Start.NATS, an app can keep such data in the cluster's NATS.
//
// Programs on different nodes talk through Start.Processes and Node.Processes: Erlang's processes and messages, see
// package bus/proc.
//
// regent promises that at most one instance of each app runs in the whole cluster, through crashes,
// pauses and partitions. For this, the speeds of the clocks may differ by at most 0.1 %. regent does not
// promise that an instance always runs. Without a majority of voters, nothing starts, and running apps
// are killed before their node's lease ends.
//
// This package is meant for users.
package manager

import (
	"context"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Application is an app written in Go (OTP: behaviour application). Each start makes a new value. It has these methods:
//
//	// Start returns when the app is up. ctx lives as long as the instance. It ends with the cause ErrAppStopped
//	// when the app must stop, and with ErrFenced when the node has lost the right to run it.
//	Start(ctx context.Context, s Start) error
//	// Run is called after Start has returned nil. It returns nil when the app has ended normally. When ctx ends,
//	// Run must return soon, and its result does not matter. Its goroutines must have ended by then.
//	Run(ctx context.Context) error
//
// The start phases begin after Run is called. When the app ends, PrepStop is called, then ctx ends, then Run and the
// processes of Start.Processes return, and then HandOver and Stop are called. After a kill, a failed start or a stop
// during the start, these three optional methods are not called.
//
// A panic in a method counts as an error, and the log of the node gets its stack. A panic in a goroutine of the app ends the program.
type Application = run.Application

// Start describes one start of an app (OTP: the arguments of Module:start/2). It has these fields:
//
//	App       App
//	Node      NodeName        // the node that runs the instance
//	Cluster   string
//	Session   policy.Session  // the node's session
//	Epoch     Epoch           // the fencing token of this start
//	StartType StartType
//	From      NodeName        // the previous node in a failover or takeover
//	Args      json.RawMessage // the key args of the configuration
//	Phases    []Phase
//	Due       time.Time       // the time for which a job runs; zero for an app without a schedule
//	NATS      *NATS           // the app's login; nil with an external NATS, or if the app has no login
//	Payload   []byte          // what the previous instance has handed over, or nil: see Predecessor
//	Processes *proc.System    // starts processes that end with ctx; the instance is gone only when they are
//	Owner     run.Owner       // the node: see NodeOf
type Start = run.Start

// Aliases for types of other packages, so that most programs import only this package.
type (
	// NATS says how an instance connects to the cluster's NATS, with the rights of its app.
	NATS = run.NATS
	// RestartType says what the node does when the app ends.
	RestartType = policy.RestartType
	// Config is a loaded configuration.
	Config = config.Config
	// Cookie is the secret that all nodes of a cluster share.
	Cookie = cred.Cookie
	// Access has the credentials for an external NATS.
	Access = cred.Access
	// NodeName is name@host (OTP: node()).
	NodeName = node.Name
	// App is the name of an app (OTP: the application's atom).
	App = policy.App
	// Epoch is a number that grows each time a node gets the right to run the app, also after stops
	// and restarts. A database or service that the app writes to can refuse an instance if it has
	// seen a higher epoch.
	Epoch     = policy.Epoch
	StartType = policy.StartType
	// Phase is a start phase (OTP: the key start_phases).
	Phase = policy.Phase

	// PhaseStarter is an Application with StartPhase(ctx context.Context, phase Phase, s Start) error (OTP: start_phase/3).
	// The node calls the app's phases in order. An error fails the start.
	PhaseStarter = run.PhaseStarter
	// Includer is an Application with Included(app App) PhaseStarter (OTP: included_applications). Its Start must start
	// the included apps. The node calls their phases on the result of Included. If that is nil, the start fails.
	Includer = run.Includer
	// PrepStopper is an Application with PrepStop(ctx context.Context) (OTP: prep_stop/1). The node also calls it if Run
	// has returned by itself. ctx ends with the stop timeout or a kill, and PrepStop must then return at once.
	PrepStopper = run.PrepStopper
	// Stopper is an Application with Stop(ctx context.Context) error (OTP: stop/1). ctx is as for PrepStop. The node only
	// reports an error.
	Stopper = run.Stopper
	// Predecessor is an Application with HandOver(ctx context.Context) (state []byte, err error). Its successor gets the
	// state as Start.Payload: see docs/embed.md. ctx is as for PrepStop. After an error, the node passes nothing on.
	Predecessor = run.Predecessor

	// ClusterStatus is the result of Node.Status. "regent status --json" prints the same.
	ClusterStatus = status.Document
	// NodeStatus is one node of a ClusterStatus.
	NodeStatus = status.Node
	// AppStatus is one app of a ClusterStatus.
	AppStatus = status.App
)

// The restart types of OTP.
const (
	Temporary = policy.Temporary
	Transient = policy.Transient
	Permanent = policy.Permanent
)

// The start types of OTP.
const (
	StartNormal   = policy.StartNormal
	StartFailover = policy.StartFailover // {failover, Node}
	StartTakeover = policy.StartTakeover // {takeover, Node}
)

// States of a NodeStatus.
const (
	NodeSyncing = status.NodeSyncing // has just started, and waits for other nodes
	NodeUp      = status.NodeUp
	NodeSuspect = status.NodeSuspect // sends no heartbeats, but may still run apps
	NodeDown    = status.NodeDown
	NodeLeft    = status.NodeLeft // stopped gracefully
)

// States of an AppStatus.
const (
	AppStopped     = status.AppStopped
	AppWaiting     = status.AppWaiting // waits for a better node or for a permission
	AppStarting    = status.AppStarting
	AppRunning     = status.AppRunning
	AppStopping    = status.AppStopping
	AppFailingOver = status.AppFailingOver
	AppFailed      = status.AppFailed
	AppBackoff     = status.AppBackoff
	AppFrozen      = status.AppFrozen
	AppBlocked     = status.AppBlocked
)

// Causes of the end of an app's context. Ask context.Cause for them.
var (
	// ErrFenced: the node has lost the right to run the app. If the app does not return at once,
	// the node ends the whole process.
	ErrFenced = run.ErrFenced
	// ErrAppStopped: the app must stop, within its stop timeout.
	ErrAppStopped = run.ErrStopped
)

// Errors about cookies.
var (
	// ErrCookieWeak: the cookie may be easy to guess, because it was not generated by regent and is not
	// 64 random hexadecimal digits.
	ErrCookieWeak = cred.ErrCookieWeak
	// ErrCookieReadable: other users can read the cookie file.
	ErrCookieReadable = cred.ErrCookieReadable
)

// NewCookie makes a cookie from a value that the program has from elsewhere, for example a secret
// store. The value has 64 random hexadecimal digits, or was made by regent. The error wraps
// ErrCookieWeak.
func NewCookie(value string) (Cookie, error) { return cred.NewCookie(value, false) }

// Func makes an Application from one function. The app counts as started as soon as the function is
// called, and ends when the function returns. The function must return when its context ends.
func Func(f func(ctx context.Context, s Start) error) Application { return run.Func(f) }
