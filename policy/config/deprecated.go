package config

// This file accepts values that were valid before version 0.1.0.

import (
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
)

// OverlapWarning is the warning about App.Overlap.
const OverlapWarning = "takeover overlap acts as exclusive: the old copy stops before the new one starts"

func takeoverMode(a *App) field {
	return oneOf(&a.Takeover, policy.Exclusive, policy.Never).before(func(d *decoder, v *tree.Value) {
		if a.Overlap = v.Text == "overlap"; a.Overlap {
			d.warnf(v.At, OverlapWarning).Hint = "remove the key; docs/embed.md says how the new instance gets its state"
			v.Text = string(policy.Exclusive)
		}
	})
}

// shortenLease lowers a lease that other nodes would treat as damage.
func (d *decoder) shortenLease(c *Config) {
	if c.Lease > policy.TTLMax {
		d.warnf(c.at.lease, "lease %v is too long: the node uses %v", c.Lease, policy.TTLMax)
		c.Lease, c.KVOutage = policy.TTLMax, min(c.KVOutage, policy.TTLMax/2)
	}
}
