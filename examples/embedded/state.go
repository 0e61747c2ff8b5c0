package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/manager"
)

// errOutdated means that a newer instance has written the state. The instance
// that gets this error must stop.
var errOutdated = errors.New("a newer instance has taken over the state")

// state stores the count in one key of a bucket in the cluster's own NATS. So the count survives
// the instance, its node and its machine.
type state struct {
	conn   *nats.Conn
	bucket jetstream.KeyValue
	epoch  manager.Epoch
}

// saved is the value of the key. Epoch is the epoch of the instance that wrote it.
type saved struct {
	Epoch manager.Epoch `json:"epoch"`
	Count int           `json:"count"`
}

const key = "count"

// openState connects with the app's own credentials. The very first instance creates the bucket.
func openState(ctx context.Context, s manager.Start) (*state, error) {
	nc, err := nats.Connect(s.NATS.URL, nats.UserJWT(s.NATS.Token, s.NATS.Sign),
		nats.Secure(s.NATS.TLS()), nats.CustomInboxPrefix(s.NATS.Inbox),
		nats.MaxReconnects(-1), nats.IgnoreAuthErrorAbort(), nats.PingInterval(time.Second))
	if err != nil {
		return nil, err
	}
	js, err := jetstream.New(nc)
	if err != nil {
		return nil, err
	}
	bucket, err := openBucket(ctx, js, jetstream.KeyValueConfig{
		Bucket:   s.NATS.Store,
		Replicas: 3, // survives the loss of a voter; use 1 if the cluster has only one voter
	})
	if err != nil {
		nc.Close()
		return nil, err
	}
	return &state{conn: nc, bucket: bucket, epoch: s.Epoch}, nil
}

// openBucket opens the bucket, and retries until ctx ends. Servers may briefly
// fail just after they start, or when the app first uses its account.
func openBucket(ctx context.Context, js jetstream.JetStream, c jetstream.KeyValueConfig) (jetstream.KeyValue, error) {
	for {
		attempt, cancel := context.WithTimeout(ctx, 2*time.Second)
		bucket, err := js.CreateKeyValue(attempt, c)
		cancel()
		if err == nil {
			return bucket, nil
		}
		select {
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return nil, err
		}
	}
}

// write replaces the count by next(count) and returns the new count. The server refuses the write
// if somebody else has written since the read. So an old instance that still runs can never
// overwrite what a newer one has written.
func (s *state) write(ctx context.Context, next func(int) int) (int, error) {
	for {
		now, revision, err := s.read(ctx)
		if err == nil && now.Epoch > s.epoch {
			return 0, fmt.Errorf("%w (its epoch is %d, this one's %d)", errOutdated, now.Epoch, s.epoch)
		}
		if err == nil {
			now = saved{s.epoch, next(now.Count)}
			var value []byte
			if value, err = json.Marshal(now); err != nil {
				return 0, err
			}
			if err = s.save(ctx, value, revision); err == nil {
				return now.Count, nil
			}
		}
		select { // the write was refused or got no answer: read the current value and try again
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return 0, err
		}
	}
}

// save writes value if revision is still the newest. Revision 0 means that there was no value.
func (s *state) save(ctx context.Context, value []byte, revision uint64) (err error) {
	if revision == 0 {
		_, err = s.bucket.Create(ctx, key, value) // also works after somebody has deleted the key
	} else {
		_, err = s.bucket.Update(ctx, key, value, revision)
	}
	return err
}

func (s *state) read(ctx context.Context) (now saved, revision uint64, err error) {
	entry, err := s.bucket.Get(ctx, key)
	if errors.Is(err, jetstream.ErrKeyNotFound) {
		return saved{}, 0, nil // nobody has written yet
	}
	if err != nil {
		return saved{}, 0, err
	}
	err = json.Unmarshal(entry.Value(), &now)
	return now, entry.Revision(), err
}
