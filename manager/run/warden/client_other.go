//go:build !linux

package warden

import (
	"encoding/json"
	"os"
	"time"

	"github.com/regent/regent/manager/run/samehost"
)

// Client is always nil on this system.
type Client struct{}

// Start returns nil, or ErrNone with Options.Required: this system has no wardens.
func Start(o Options) (*Client, error) {
	if o.Required {
		return nil, ErrNone
	}
	return nil, nil
}

// Add is never called.
func (c *Client) Add(samehost.Group) error { return ErrNone }

// Remove is never called.
func (c *Client) Remove(samehost.Group) {}

// Open returns nil: there are no cgroups.
func (c *Client) Open() *os.File { return nil }

// Arm does nothing.
func (c *Client) Arm(time.Duration) {}

// Renew does nothing.
func (c *Client) Renew(json.RawMessage) {}

// Close does nothing.
func (c *Client) Close() {}

// RemoveCgroups does nothing.
func RemoveCgroups(string) {}
