// Package migrate lets a node continue with what the first release has left in its data directory and in
// the bucket. Package embedded converts the files of a voter's server.
package migrate

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/internal/slew"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/node/agent"
	"github.com/regent/regent/policy"
)

// KeyHint is for a node whose key is refused, because the first release derived other keys from the cookie.
func KeyHint(external bool) string {
	if external {
		return "have you upgraded from the first release? Then the key has changed. Put the new key into the NATS account of the old key, " +
			"because another account has no records. See CHANGELOG.md, Upgrading from the first release"
	}
	return "do the voters still run the first release? Then upgrade them before this node. See CHANGELOG.md, Upgrading from the first release"
}

// MoveGroups moves the lists of process groups from the data directory to groupsDir, so that the node kills
// what a killed node of the first release has left.
func MoveGroups(dataDir, groupsDir string) error {
	names, _ := fs.Glob(os.DirFS(dataDir), "groups-*") // the pattern is valid
	for _, name := range names {
		from, to := filepath.Join(dataDir, name), filepath.Join(groupsDir, strings.TrimPrefix(name, "groups-"))
		info, noInfo := os.Stat(from)
		text, err := os.ReadFile(from)
		lines, ok := bytes.CutPrefix(text, []byte("regent groups 1\n"))
		if cmp.Or(noInfo, err) != nil || !ok {
			continue
		}
		// The old file does not name the node's process. No process has this number and this start time.
		text = append([]byte("regent groups 2 2147483647 1\n"), lines...)
		if err := os.MkdirAll(groupsDir, 0o700); err != nil {
			return err
		}
		if err := os.WriteFile(to, text, 0o600); err != nil {
			return err
		}
		// The file's time tells whether it was written before the machine's boot.
		if err := os.Chtimes(to, time.Time{}, info.ModTime()); err != nil {
			return err
		}
		if err := os.Remove(from); err != nil {
			return err
		}
	}
	return nil
}

// OpenBucket is kv.Open for a bucket on an external NATS that has one of these fingerprints of the first
// release. It waits until no node of that release renews its lease, because the two releases can't work
// together. Then it writes the present fingerprint, so the first release refuses the bucket.
func OpenBucket(ctx context.Context, nc *nats.Conn, opts kv.Options, fingerprints []string, log *slog.Logger) (*kv.Store, error) {
	lenient := opts
	lenient.Accepted = slices.Concat(opts.Accepted, fingerprints)
	old, err := kv.Bind(ctx, nc, lenient)
	if err != nil {
		return nil, err
	}
	var seen map[string]policy.Revision
	var since time.Time
	for warned := false; ; agent.Sleep(ctx, 500*time.Millisecond) {
		entries, unread := old.Entries(ctx)
		if b, err := kv.Open(ctx, nc, opts); !errors.Is(err, kv.ErrOtherCookie) { // another node was faster
			return b, err
		}
		switch live, lease := liveSessions(entries); {
		case unread != nil:
			seen = nil
		case len(live) == 0, maps.Equal(live, seen) && slew.Elapsed(time.Since(since)) > lease:
			log.Info("this node takes over the bucket from the first release", "bucket", old.Bucket())
			return kv.Open(ctx, nc, lenient)
		case !maps.Equal(live, seen):
			seen, since = live, time.Now()
			if opts.Waiting(errOldNodes); !warned {
				warned = true
				log.Warn("this node waits: "+errOldNodes.Error(), "records", slices.Sorted(maps.Keys(live)),
					"hint", "the first release can't work together with this one. Stop all its nodes, and start them with this version")
			}
		}
	}
}

var errOldNodes = errors.New("nodes of the first release still have a lease")

// liveSessions returns the revisions of the sessions that have not ended, by key, and their longest lease.
func liveSessions(entries []kv.Entry) (live map[string]policy.Revision, longest time.Duration) {
	live = map[string]policy.Revision{}
	for _, e := range entries {
		var session policy.SessionRecord
		if strings.HasPrefix(e.Key, string(policy.KeyNode)+".") && json.Unmarshal(e.Value, &session) == nil && session.State == policy.SessionLive {
			live[e.Key], longest = e.Revision, max(longest, time.Duration(session.TTL))
		}
	}
	return live, longest
}

// ConvertRecords converts the records if the first release has written the cluster's specification. That would
// differ from the very files that it was made from, and the nodes would drop the apps that were loaded at run time.
func ConvertRecords(ctx context.Context, b *kv.Store, opts kv.Options, files []policy.Spec) error {
	for {
		done, err := convertRecords(ctx, b, opts.Cluster, files)
		switch {
		case done, errors.Is(err, kv.ErrTooLarge), errors.Is(err, kv.ErrNoRights):
			return err
		case err != nil:
			if opts.Waiting(err); !agent.Sleep(ctx, 50*time.Millisecond) {
				return err
			}
		}
	}
}

// convertRecords writes the specification last, so that the next node repeats whatever was interrupted.
func convertRecords(ctx context.Context, b *kv.Store, cluster string, files []policy.Spec) (done bool, _ error) {
	value, rev, err := b.ReadKey(ctx, policy.ConfigKey().String())
	spec, old := policy.FromFirstRelease(value, cluster, files)
	if old {
		err = b.MoveHandovers(ctx)
	}
	if err != nil || !old || len(files) == 0 && len(spec.Specs) > 0 { // only a node with files knows the rules
		return err == nil, err
	}
	_, outcome, err := b.CAS(ctx, policy.Write{Record: policy.Record{Key: policy.ConfigKey(), Config: spec}, Expect: rev})
	return outcome == policy.OutcomeOK, err
}
