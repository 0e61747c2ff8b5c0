// Package standby (not for users) says what is known about an app on its nodes without a failover: what it is, where the nodes differ,
// whether its ports answer from outside, and how its rehearsals have ended. The safety of the protocol needs none of these facts.
package standby

import (
	"slices"
	"strings"
)

// What says what an app is. Viewers may read it, so it has no arguments.
type What struct {
	Kind      Kind     `json:"kind,omitempty"` // empty: the app only holds addresses or disks
	Name      string   `json:"name,omitempty"` // the program, the unit, or the file of the project
	Addresses []string `json:"addresses,omitempty"`
	Disks     []Disk   `json:"disks,omitempty"`
	Data      []string `json:"data,omitempty"`
}

// Kind is the kind of an app's body.
type Kind string

// The kinds. A newer node may send others.
const (
	Program Kind = "program"
	Unit    Kind = "unit"
	Project Kind = "project"
	InGo    Kind = "go"
)

// Disk is one entry of the key "mount".
type Disk struct {
	Device string `json:"device"`
	Path   string `json:"path"`
}

func (d Disk) String() string { return d.Device + " on " + d.Path }

// ListMax limits each list that a heartbeat has about one app. A Compose project needs more fingerprints.
const ListMax, FingerprintsMax = 32, 128

// Body returns words such as "unit nginx.service", or "". w may be nil.
func (w *What) Body() string {
	switch {
	case w == nil:
		return ""
	case w.Kind == InGo:
		return "Go code"
	}
	return strings.TrimSpace(string(w.Kind) + " " + w.Name)
}

// Parts returns a few words for the body, and for each address, disk and directory. w may be nil.
func (w *What) Parts() (parts []string) {
	if w == nil {
		return nil
	}
	if w.Body() != "" {
		parts = append(parts, w.Body())
	}
	for _, address := range w.Addresses {
		parts = append(parts, "address "+address)
	}
	for _, disk := range w.Disks {
		parts = append(parts, "disk "+disk.String())
	}
	for _, dir := range w.Data {
		parts = append(parts, "data "+dir)
	}
	return parts
}

// Fingerprint stands for something that should be the same on all nodes of an app.
type Fingerprint struct {
	Name string `json:"name"` // follows "the" in a sentence, such as "program". It is the same on all nodes, and quotes no secret
	Sum  string `json:"sum"`  // a hash; empty: the node can tell only when it runs the app
}

// Fingerprints are those of one app on one node. A node leaves out what it can't read.
type Fingerprints []Fingerprint

// Unlike returns the names whose sums differ. For a name that only one side has, see Lacking. Both sides may be nil.
func (all *Fingerprints) Unlike(others *Fingerprints) (names []string) {
	if all == nil || others == nil {
		return nil
	}
	for _, f := range *all {
		if slices.ContainsFunc(*others, func(o Fingerprint) bool { return o.Name == f.Name && o.Sum != f.Sum && o.Sum != "" && f.Sum != "" }) {
			names = append(names, f.Name)
		}
	}
	return names
}

// Lacking returns the names that only the owner has. A node that tells nothing, or can't tell all, lacks nothing.
func (all *Fingerprints) Lacking(owners *Fingerprints) (names []string) {
	if all == nil || owners == nil || len(*all) >= FingerprintsMax {
		return nil
	}
	for _, o := range *owners {
		if !slices.ContainsFunc(*all, func(f Fingerprint) bool { return f.Name == o.Name }) {
			names = append(names, o.Name)
		}
	}
	return names
}
