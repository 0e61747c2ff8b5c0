package campaign

import (
	"sync"
	"sync/atomic"

	"golang.org/x/sync/singleflight"

	"github.com/regent/regent/kv"
)

// Team is what the candidates of one replica share. They must have the same connection and the same options for the store.
type Team struct {
	// Mutex is held while a candidate decides. Hold it to read the candidate.Replica.
	sync.Mutex

	bucket atomic.Pointer[kv.Store]
	making singleflight.Group // a hundred candidates must not make the same bucket at once
}

// Bucket returns the bucket. It is set before any work starts.
func (t *Team) Bucket() *kv.Store { return t.bucket.Load() }

// open returns the bucket. Only one candidate calls open(), and those that wait for it share its error.
func (t *Team) open(open func() (*kv.Store, error)) (*kv.Store, error) {
	_, err, _ := t.making.Do("open", func() (any, error) {
		if t.Bucket() != nil {
			return nil, nil
		}
		b, err := open()
		if err == nil {
			t.bucket.Store(b)
		}
		return nil, err
	})
	return t.Bucket(), err
}

// remake calls ensure() for a bucket that has vanished, unless another candidate is doing so.
func (t *Team) remake(ensure func() error) error {
	_, err, _ := t.making.Do("remake", func() (any, error) { return nil, ensure() })
	return err
}
