package kv

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/regent/regent/policy"
)

const (
	snapshotReaders = 32    // parallel requests; 1000 keys take 50 ms
	catchUpMax      = 10000 // changes that may happen while a snapshot is loaded

	patienceMax = 5 * time.Second // for one answer of a busy leader; if it dies, the node needs at least this time to notice
	silencesMax = 3               // after so many attempts without an answer, the next one uses no feed
)

// snapshot is the whole bucket as it was at one revision.
type snapshot struct {
	created time.Time // when the bucket was created
	seq     policy.Revision
	newest  map[string]message // by key
}

// snapshot loads the bucket. The result holds every write that was acknowledged before the call.
func (s *Store) snapshot(ctx context.Context) (*snapshot, error) {
	return s.patientSnapshot(ctx, &attempts{})
}

// attempts is what one attempt at a snapshot passes to the next.
type attempts struct {
	mayFeed  bool
	patience time.Duration // the least time to wait for an answer
	silences int           // attempts without an answer since the last snapshot
}

// feeds reports whether the next attempt uses a feed. A few keys are read sooner without one.
func (a *attempts) feeds(keys int) bool {
	return a.mayFeed && keys > snapshotReaders && a.silences%(silencesMax+1) < silencesMax
}

// patientSnapshot waits longer for each answer if the last attempt got none. A leader that takes a write but
// answers no read may be busy with the snapshots of many nodes. It still works on the requests that they have given up.
func (s *Store) patientSnapshot(ctx context.Context, a *attempts) (*snapshot, error) {
	via := s.records
	via.attempt, a.patience = max(via.attempt, a.patience), 0
	// Write first, to detect a leader that was cut off. Such a leader answers reads, but lacks this
	// write.
	probe, probeErr := s.Probe(ctx)
	if probeErr != nil {
		info, err := s.records.info(ctx, "")
		if err != nil {
			return nil, wrap(err, "read the records")
		}
		if err := s.checkSettings(info.Config); err != nil {
			return nil, fmt.Errorf("snapshot: %w (%w)", err, probeErr)
		}
		return nil, wrap(probeErr, "read the records")
	}
	snap, err := s.readSnapshot(ctx, via, probe, a)
	if errors.Is(err, ErrNoAnswer) {
		a.patience, a.silences = min(4*via.attempt, patienceMax), a.silences+1
	} else if err == nil {
		a.silences = 0
	}
	return snap, err
}

// readSnapshot fails if the server that answers lacks the write with the revision probe.
func (s *Store) readSnapshot(ctx context.Context, via stream, probe policy.Revision, a *attempts) (*snapshot, error) {
	info, err := via.info(ctx, s.prefix+">")
	if err != nil {
		return nil, wrap(err, "read the records")
	}
	snap := &snapshot{info.Created, policy.Revision(info.State.LastSeq), map[string]message{}}
	if snap.seq < probe {
		return nil, fmt.Errorf("snapshot: %w: the server that answers is behind: it has changes up to number %d, the leader up to %d", ErrNoQuorum, snap.seq, probe)
	}
	if a.feeds(len(info.State.Subjects)) {
		if err := s.feedSnapshot(ctx, via, snap, info.State.Subjects); !errors.Is(err, errNoFeed) {
			return snap, wrap(err, "read the records")
		}
	}
	return snap, wrap(s.fillSnapshot(ctx, via, snap, info.State.Subjects), "read the records")
}

// fillSnapshot reads the newest message of each subject, and then all changes that have happened
// meanwhile.
func (s *Store) fillSnapshot(ctx context.Context, via stream, snap *snapshot, subjects map[string]uint64) error {
	var mu sync.Mutex
	var highest policy.Revision
	add := func(m message) {
		mu.Lock()
		defer mu.Unlock()
		if key := s.Key(m.Subject); m.Seq > snap.newest[key].Seq {
			snap.newest[key], highest = m, max(highest, m.Seq)
		}
	}

	readers, reading := errgroup.WithContext(ctx)
	readers.SetLimit(snapshotReaders)
	for subject := range subjects {
		if isHandover(s.Key(subject)) { // on a slow link, a few states would make every snapshot fail
			add(message{Subject: subject, Seq: snap.seq, unread: true})
			continue
		}
		readers.Go(func() error {
			m, err := via.last(reading, subject)
			add(m)
			return err
		})
	}
	if err := readers.Wait(); err != nil {
		return err
	}

	changes := 0
	err := via.scan(ctx, s.prefix+">", snap.seq, snapshotReaders, func(m message) error {
		if changes++; changes > catchUpMax {
			return fmt.Errorf("%w: the bucket changes faster than it can be read", ErrNoAnswer)
		}
		add(m)
		snap.seq = m.Seq
		return nil
	})
	if err == nil && highest > snap.seq {
		return fmt.Errorf("%w: two leaders have answered, with changes up to numbers %d and %d", ErrNoQuorum, highest, snap.seq)
	}
	return err
}

// Copy describes the leader's copy of the records.
func (s *Store) Copy(ctx context.Context) (policy.Copy, error) {
	snap, err := s.snapshot(ctx)
	if err != nil {
		return policy.Copy{}, err
	}
	c := policy.Copy{Last: uint64(snap.seq), Newest: map[string]uint64{}}
	for _, m := range snap.newest {
		c.Newest[m.Subject] = uint64(m.Seq)
		if m.unread { // Copy.Lost ignores writes that are this new, and finds none that is newer
			c.Newest[m.Subject] = math.MaxUint64
		}
	}
	return c, nil
}
