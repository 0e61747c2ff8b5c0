package config

// This file lets a node try another content for one of its files.

import (
	"errors"
	"io/fs"
	"reflect"
	"time"
)

// origin is what a Config was made from.
type origin struct {
	files  []string
	params []Param
	hosts  map[string]string // see OverrideHosts
	read   contents
}

func (o origin) isLike(other origin) bool {
	o.read, other.read = nil, nil
	return reflect.DeepEqual(o, other)
}

// contents has each file that a load has tried to read.
type contents map[string]content

type content struct {
	text   string
	exists bool
}

func (c contents) recording(read Reader) Reader {
	return func(path string) ([]byte, error) {
		text, err := read(path)
		c[path] = content{string(text), err == nil}
		return text, err
	}
}

func (c contents) areUnchanged(read Reader) bool {
	for _, path := range sortedKeys(c) {
		text, err := read(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) || c[path] != (content{string(text), err == nil}) {
			return false
		}
	}
	return len(c) > 0
}

// RemoteApplyFile returns the name of the file that sets "remote_apply".
func (c *Config) RemoteApplyFile() string { return c.at.remoteApply.File }

// LoadAgain loads the files that c was made from, with the same parameters and hosts on top of them.
// If one of the earlier results of such a load still fits the files, it returns that one, which is much quicker. They may be nil.
func (c *Config) LoadAgain(read Reader, zones func(string) (*time.Location, error), earlier ...*Config) (*Config, error) {
	read = readOnce(read)
	for _, e := range earlier {
		if e != nil && e.at.origin.isLike(c.at.origin) && e.at.origin.read.areUnchanged(read) {
			return e, nil
		}
	}
	next, err := LoadWithZones(read, zones, c.at.origin.files, c.at.origin.params)
	if err == nil {
		next.OverrideHosts(c.at.origin.hosts)
	}
	return next, err
}
