package status

import (
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
)

// Remark is what a node has noticed about an app on its own machine. Only RemarkAdopting, RemarkStray and RemarkForeignMount
// affect decisions: they delay claims. RemarkForeignMount also delays restarts, and the runs of a job.
type Remark struct {
	App  policy.App  `json:"app"` // empty: the remark is about no app
	Kind RemarkKind  `json:"kind"`
	Text string      `json:"text"` // the cause, and after the first full stop the way out; it quotes no secret
	Time policy.Time `json:"time"`
}

// RemarkKind says what a Remark is about. A node has at most one remark of each kind for an app.
type RemarkKind string

// The kinds of remarks. A newer node may send others, which count as trouble.
const (
	RemarkMount    RemarkKind = "mount"    // the start of the app's unit mounts a disk that nothing unmounts
	RemarkAdopting RemarkKind = "adopting" // the unit ran before it became an app, and has not stopped yet
	RemarkKilled   RemarkKind = "killed"   // a planned stop has ended in a kill
	RemarkReplaced RemarkKind = "replaced" // the app still runs a program that has been replaced on disk

	RemarkForeignMount RemarkKind = "foreign_mount" // somebody else has mounted the app's disk
	RemarkSecondHolder RemarkKind = "second_holder" // another machine answers for a floating address of the app

	RemarkStamp      RemarkKind = "stamp"      // the owner can't stamp a directory of the app
	RemarkMounting   RemarkKind = "mounting"   // the mount of the app's disk takes long
	RemarkUnstarted  RemarkKind = "unstarted"  // the node has stopped the unit that ran before, and nobody has started its app
	RemarkUnreleased RemarkKind = "unreleased" // units that are no longer apps still can't start

	RemarkDiskFull  RemarkKind = "disk_full"  // a disk of the app has no room
	RemarkOtherDisk RemarkKind = "other_disk" // the node sees another file system on the app's device than the owner
	RemarkPortTaken RemarkKind = "port_taken" // another program has a port on which the app listens on its owner

	RemarkDRBD       RemarkKind = "drbd"        // the machine has a DRBD device, which regent does not support
	RemarkDRBDBehind RemarkKind = "drbd_behind" // the app's DRBD device is disconnected, is catching up, or lacks a disk

	RemarkStray     RemarkKind = "stray"     // containers or other work of the app may run without regent, and the node does not stop that
	RemarkContainer RemarkKind = "container" // a container of the app is unhealthy or paused, or Docker does not tell
	RemarkStopped   RemarkKind = "stopped"   // the node has stopped containers that ran without regent
	RemarkStorage   RemarkKind = "storage"   // an app would not find all its data on another machine, or a Compose project names data that it does not have
	RemarkEscapes   RemarkKind = "escapes"   // the app hands its work to processes that the node can't stop
	RemarkTimer     RemarkKind = "timer"     // a systemd timer triggers the app's unit, but the app has no schedule

	RemarkVoterAddress RemarkKind = "voter_address" // the machine has lost the address at which the others seek its voter
	RemarkTooOld       RemarkKind = "too_old"       // another node runs a version with which this one does not work

	RemarkLoginExpires       RemarkKind = "login_expires"       // the node's login for NATS expires within two weeks
	RemarkCertificateExpires RemarkKind = "certificate_expires" // a certificate in a file of the node expires within two weeks
	RemarkServerCertificate  RemarkKind = "server_certificate"  // the certificate of a NATS server expires within two weeks

	RemarkOpenServer RemarkKind = "open_server" // an external NATS on another machine has neither TLS nor a login
)

// IsTrouble reports whether the remark describes the present. The others describe a past event.
func (r Remark) IsTrouble() bool { return r.Kind != RemarkKilled && r.Kind != RemarkStopped }

// Remarks are the remarks of one node.
type Remarks []Remark

// RemarksMax keeps heartbeats small.
const RemarksMax = 64

// With returns a copy in which r replaces the app's remark of the same kind. An empty text only removes that remark.
func (all Remarks) With(r Remark) Remarks {
	same := func(old Remark) bool { return old.App == r.App && old.Kind == r.Kind }
	if i := slices.IndexFunc(all, same); i >= 0 && all[i].Text == r.Text && r.IsTrouble() {
		return all
	}
	all = slices.DeleteFunc(slices.Clone(all), same)
	if r.Text == "" {
		return all
	}
	at := slices.IndexFunc(all, func(old Remark) bool { return !old.IsTrouble() || old.Kind == RemarkDRBD })
	if r.Kind == RemarkAdopting || r.Kind == RemarkStray || r.Kind == RemarkForeignMount {
		at = 0
	} else if at < 0 {
		at = len(all)
	}
	return slices.Insert(all, at, r)
}

// Shown returns at most RemarksMax remarks: first the trouble, and then the newest events and notices.
func (all Remarks) Shown() Remarks {
	return append(Remarks(nil), all[:min(len(all), RemarksMax)]...)
}

// KilledText returns the text of a RemarkKilled.
func KilledText(cause error) string {
	return fmt.Sprintf("it was killed in a planned stop, and may have lost unsaved data: %v", cause)
}

const (
	OpenServerCause  = "the external NATS has neither TLS nor a login, so anybody on the network can control the cluster"
	OpenServerAdvice = "Give its servers a login. First read docs/nats.md, If your servers already have streams"
)

// OpenServerText is the text of a RemarkOpenServer.
const OpenServerText = OpenServerCause + ". " + OpenServerAdvice
