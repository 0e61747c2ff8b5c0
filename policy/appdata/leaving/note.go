// Package leaving (not for users) says on which machine a service should run once regent has let go of it.
//
// A machine must answer that without a node, and without a quorum. So each node keeps a [Note] for each of its units.
package leaving

import (
	"fmt"
	"maps"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
)

// Note is what a machine has last heard about an app.
type Note struct {
	App   policy.App   `json:"app"`
	Self  node.Name    `json:"self,omitempty"` // the node of this machine
	Data  Place        `json:"data,omitempty"`
	Owner node.Name    `json:"owner,omitempty"` // the last one; with Copies, the node with the current data
	Start policy.Epoch `json:"start,omitempty"` // with Copies: the start with which Owner got the data. It orders the notes of all machines

	// Ended says that the app had left the node's file and ran nowhere. So it can't have moved since.
	Ended bool `json:"ended,omitempty"`
	// IsFresh says that the cluster has told all this a moment ago.
	IsFresh bool `json:"-"`
}

// Place says where an app keeps its data.
type Place string

// The places.
const (
	Unnamed    Place = ""
	Copies     Place = "copies" // the key "data": each machine may have another version
	SharedDisk Place = "mount"  // only the key "mount"
)

// PlaceOf returns the place of an app's data.
func PlaceOf(app config.App) Place {
	switch {
	case len(app.Data) > 0:
		return Copies
	case len(app.Mounts) > 0:
		return SharedDisk
	}
	return Unnamed
}

// Heard returns the note after a look at the cluster. owner runs the app, and is empty if no node does.
func (n Note) Heard(r appdata.Record, owner node.Name) Note {
	var last appdata.Stamp
	for _, name := range slices.Sorted(maps.Keys(r.Dirs)) {
		if e := r.Dirs[name]; e.Since > last.Since {
			last = e.Stamp
		}
	}
	switch {
	case r.Accepted != "":
		n.Owner = r.Accepted
		n.Start = last.Since
	case last.Node != "":
		n.Owner = last.Node
		n.Start = last.Since
	case owner != "" && n.Data != Copies: // a node that has not stamped the data yet may be refused
		n.Owner = owner
	}
	return n
}

// HeardLate is like Heard, for a node without a quorum. Its record may be old. But it may also show a start just before
// the quorum was lost, of which no other machine knows.
func (n Note) HeardLate(r appdata.Record) Note {
	if next := n.Heard(r, ""); next.Start > n.Start {
		return next
	}
	return n
}

// Release says what "regent release" does with a unit.
type Release int

// The choices.
const (
	// FreeIfQuiet frees the unit if only a person can start it afterwards. Each machine may choose this.
	FreeIfQuiet Release = iota
	// Free leaves the unit as it was before regent. All other machines choose Block, so there is one instance.
	Free
	// Block keeps the unit from starting on data that may be old.
	Block
)

// Release returns what a release on this machine may do.
func (n Note) Release() Release {
	switch {
	case n.Data != Copies:
		return FreeIfQuiet
	case n.Owner == n.Self && n.Owner != "" && n.Ended:
		return Free
	}
	return Block
}

// String tells a person where the app's data is.
func (n Note) String() string {
	const disk = "Its data is on a shared disk. Mount that before a start, and only while no other machine has it."
	switch {
	case n.App == "":
		return "regent does not know on which machine it has run last, or which one has its current data."
	case n.Data == Copies:
		return n.describeCopies()
	case n.Data == SharedDisk && n.Owner == "":
		return disk
	case n.Data == SharedDisk:
		return n.describeOwner() + " " + disk
	case n.Owner == "":
		return fmt.Sprintf("This machine has not seen %s run.", n.App)
	}
	return n.describeOwner() + " If it writes files, the latest are there."
}

func (n Note) describeOwner() string {
	if n.Ended || n.IsFresh {
		return fmt.Sprintf("The last owner of %s is %s.", n.App, n.place())
	}
	return fmt.Sprintf("When this machine last heard from the cluster, the owner of %s was %s.", n.App, n.place())
}

func (n Note) describeCopies() string {
	if n.Owner == "" {
		return fmt.Sprintf("regent can't tell here which machine has the current data of %s. "+
			"Compare the file %s%[1]s in the data of all machines: the one with the highest \"start\" names that \"node\".", n.App, appdata.FilePrefix)
	}
	copied := ""
	if n.Self == "" {
		copied = " Each other machine may have only an older copy."
	} else if n.Owner != n.Self {
		copied = " This machine may have only an older copy."
	}
	if n.Ended || n.IsFresh {
		return fmt.Sprintf("The current data of %s is on %s (start %d).%s", n.App, n.place(), n.Start, copied)
	}
	return fmt.Sprintf("When this machine last heard from the cluster, the current data of %s was on %s (start %d).%s "+
		"regent can't know here whether the app has moved since. If another machine names a higher start, that machine is right.", n.App, n.place(), n.Start, copied)
}

func (n Note) place() string {
	if n.Owner == n.Self {
		return "this machine, " + string(n.Owner)
	}
	return string(n.Owner)
}
