package main

import (
	"context"
	"errors"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/cmd/regent/internal/doctor"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// checkLogin refuses a login with which the candidate could never take over. It would look like a standby until it is needed.
func (s *runStore) checkLogin(ctx context.Context, name policy.App) error {
	switch {
	case !s.OnVoters():
		if subject := doctor.DeniedRecord(ctx, s.nc, s.Service.Cluster, s.APIPrefix, name); subject != "" {
			return failure("", "%w: this login may not publish to %s", kv.ErrNoRights, subject).WithHint("grant the permissions for one worker that docs/nats.md lists")
		}
	case s.APIPrefix != "":
		return failure("", "the voters of a cluster have no JetStream domain").WithHint("leave out --js-domain, or take it out of the context")
	case s.authority == nil && !s.reachesVoter(ctx):
		return failure("", "this login can't reach the records of cluster %q: it is for an app, for the system account, or for another cluster", s.cluster).
			WithHint("check --cluster. On voters, regent run needs the cookie, or a login with all rights: regent cookie creds --dir DIR")
	}
	return nil
}

// reachesVoter is false if the node of the connection's server does not listen in the account of the login.
func (s *runStore) reachesVoter(ctx context.Context) bool {
	if account := doctor.AccountOf(ctx, s.nc).Name; account == "app" || account == "system" {
		return false
	}
	const bootMax = 5 * time.Second // a node's server answers a moment before the node does
	ctx, cancel := context.WithTimeout(ctx, reachMax)
	defer cancel()
	for began := time.Now(); time.Since(began) < bootMax; bus.Sleep(ctx, retryPause) {
		if _, err := kv.Bind(ctx, s.nc, s.storeOptions()); !errors.Is(err, kv.ErrNoBucket) {
			return true
		}
		if _, err := s.Service.Status(ctx, node.Name(s.nc.ConnectedServerName())); !errors.Is(err, service.ErrNoNode) {
			return true
		}
	}
	return false
}
