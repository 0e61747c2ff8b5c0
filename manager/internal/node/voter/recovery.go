package voter

import (
	"context"
	"strings"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	replicas "github.com/regent/regent/policy/voters/replica"
)

// When may a recovery end?

// recoveryWait is this voter's count of replicas.RecoveryWait. A voter that restarts counts again.
type recoveryWait struct {
	era   int64 // of the recovery; the first one has the era 1
	since machine.Instant
	until machine.Instant // 0: the sessions have not been read yet
}

// begin is called while all servers refuse the nodes, so that no lease is renewed.
func (w *recoveryWait) begin(era int64, now machine.Instant) {
	if w.era != era {
		*w = recoveryWait{era: era, since: now}
	}
}

func (w *recoveryWait) isOver(ctx context.Context, store *kv.Store, now machine.Instant) (bool, error) {
	if w.until == 0 {
		entries, err := store.Entries(ctx)
		if err != nil {
			return false, err
		}
		w.until = w.since.Add(replicas.RecoveryWait(sessionsIn(entries)))
	}
	return now >= w.until, nil
}

func sessionsIn(entries []kv.Entry) (sessions []policy.SessionRecord) {
	for _, e := range entries {
		if !strings.HasPrefix(e.Key, string(policy.KeyNode)+".") {
			continue
		}
		var s policy.SessionRecord
		if _, err := policy.DecodeObject(e.Value, &s); err == nil {
			sessions = append(sessions, s)
		}
	}
	return sessions
}
