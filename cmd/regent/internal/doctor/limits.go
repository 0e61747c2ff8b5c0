package doctor

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/kv"
)

// Limits checks that an external NATS and its account have room for a cluster.
func Limits(ctx context.Context, conn *bus.Conn, s *kv.Store) []Check {
	sync := skipped("sync_interval", "NATS does not show this setting to a client. Each server needs sync_interval: always in its block jetstream")
	return []Check{limits(ctx, conn, s), sync}
}

func limits(ctx context.Context, conn *bus.Conn, s *kv.Store) Check {
	const name, hint = "limits", "raise this limit. For all that a cluster needs of an account, see docs/nats.md"
	full := conn.CheckLimits()
	info, err := jetstream.AccountInfo{}, errors.New("this login may not publish to $JS.API.INFO")
	mayAsk := func(subject string) bool {
		return slices.Contains([]string{">", "$JS.>", "$JS.API.>", "$JS.API.INFO"}, subject)
	}
	if allowed := userOf(ctx, conn.NATS()).Permissions.Publish.Allow; len(allowed) == 0 || slices.ContainsFunc(allowed, mayAsk) { // the server logs each denied request
		info, err = s.AccountLimits(ctx)
	}
	tiers := slices.Collect(maps.Values(info.Tiers))
	if tiers == nil {
		tiers = []jetstream.Tier{info.Tier}
	}
	allow := func(enough func(jetstream.AccountLimits) bool) bool {
		return slices.ContainsFunc(tiers, func(t jetstream.Tier) bool { return enough(t.Limits) })
	}
	switch {
	case errors.Is(err, kv.ErrOldServer):
		return failed(name, kv.Hint(err), "%v", err)
	case full != nil:
		return warning(name, hint, "no further node can start: %v", full)
	case err != nil:
		return skipped(name, "a node can connect, but JetStream does not tell its limits: %v", err)
	case !allow(func(l jetstream.AccountLimits) bool { return l.MaxStreams != 1 }):
		return failed(name, hint, "max_streams is 1, and must be at least 2")
	case !allow(func(l jetstream.AccountLimits) bool { return l.MaxStore < 0 || l.MaxStore >= kv.StorageMin }):
		return failed(name, hint, "max_file must be at least %d MiB for each replica", kv.StorageMin>>20)
	case !allow(func(l jetstream.AccountLimits) bool {
		return l.StoreMaxStreamBytes <= 0 || l.StoreMaxStreamBytes >= kv.StorageMin
	}):
		return failed(name, hint, "disk_max_stream_bytes must be at least %d MiB", kv.StorageMin>>20)
	}
	return ok(name, "the account has room for the streams, and for the connections and subscriptions of a node")
}
