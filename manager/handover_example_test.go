package manager_test

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/regent/regent/manager"
)

// cache is an app that passes its entries to its successor.
type cache struct{ entries map[string]string }

func (c *cache) HandOver(context.Context) ([]byte, error) { return json.Marshal(c.entries) }

func (c *cache) Start(_ context.Context, s manager.Start) error {
	if s.Payload == nil {
		return nil // begin empty
	}
	return json.Unmarshal(s.Payload, &c.entries)
}

// In a cluster, two nodes make these two calls.
func ExamplePredecessor() {
	var old manager.Predecessor = &cache{entries: map[string]string{"key": "value"}}
	state, _ := old.HandOver(context.Background())

	next := &cache{}
	_ = next.Start(context.Background(), manager.Start{Payload: state})
	fmt.Println(next.entries)
	// Output: map[key:value]
}
