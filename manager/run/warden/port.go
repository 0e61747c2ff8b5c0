package warden

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
)

// Certifier writes to the cluster's records for a warden.
type Certifier interface {
	// Certify records that the agent's run is over, if the records still name it as live. It
	// returns nil if they now say so, or if they name another run. The caller has confirmed that
	// the agent and all its groups are gone. Errors are those of ctx.
	Certify(ctx context.Context) error
	// Renew replaces AgentRun.Credentials after the credentials have changed. It is not called
	// after Certify.
	Renew(credentials json.RawMessage) error
	// Close closes the connection.
	Close()
}

// Connect makes the Certifier for an AgentRun. It returns at once and connects in the background,
// so that the connection is ready when the warden needs it.
type Connect func(AgentRun, *slog.Logger) (Certifier, error)

// ErrNone is the error of a start that requires a warden when there is none.
var ErrNone = errors.New("no warden")
