package config

// This file lets a node try another content for one of its files.

import (
	"time"
)

// origin is what a Config was made from.
type origin struct {
	files  []string
	params []Param
	hosts  map[string]string // see OverrideHosts
}

// RemoteApplyFile returns the name of the file that sets "remote_apply".
func (c *Config) RemoteApplyFile() string { return c.at.remoteApply.File }

// LoadAgain loads the files that c was made from, with the same parameters and hosts on top of them.
func (c *Config) LoadAgain(read Reader, zones func(string) (*time.Location, error)) (*Config, error) {
	next, err := LoadWithZones(read, zones, c.at.origin.files, c.at.origin.params)
	if err == nil {
		next.OverrideHosts(c.at.origin.hosts)
	}
	return next, err
}
