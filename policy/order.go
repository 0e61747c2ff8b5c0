package policy

import (
	"cmp"
	"fmt"
	"time"

	"github.com/regent/regent/policy/node"
)

// Order is an operator's command that lasts. It stays in force through restarts of all nodes, until the
// next order about the same thing replaces it. It is the value of one of these keys:
//
//	run.APP      start, stop, unstop
//	halt.APP     halt, unhalt: the stop of one member of a group, and its end
//	drain.NODE   drain, undrain
//	pause.APP    pause, resume; the key "pause" is for the whole cluster
//	forget.NODE  forget
type Order struct {
	Verb   OrderVerb `json:"verb"`
	Name   string    `json:"name,omitempty"` // an app or a node; empty: the whole cluster
	By     string    `json:"by,omitempty"`   // who gave the command, and from where; for display only
	At     Time      `json:"at"`
	Until  Time      `json:"until,omitempty"` // drain, pause: when the order ends by itself; 0: never
	Reason string    `json:"reason,omitempty"`

	Type   RestartType `json:"type,omitempty"`   // start; empty: the type in each node's configuration
	Member string      `json:"member,omitempty"` // start: the member of a group that Type is for
	Force  bool        `json:"force,omitempty"`  // drain: also stop apps that no other node can run
	Run    string      `json:"run,omitempty"`    // forget: the node's last session, or else its last process

	End MemberEnd `json:"end,omitempty"` // halt: the member has ended by itself, and Reason says how

	LoseData bool `json:"lose_data,omitempty"` // drain, undrain, resume: apps may start on incomplete copies of their data

	Node   node.Name    `json:"node"`   // the node that wrote the order
	ID     Nonce        `json:"id"`     // lets that node recognise its write
	Serial int64        `json:"serial"` // grows with each order; unlike a revision, it survives the loss of the bucket
	V      VersionField `json:"v"`
	Extra  Extra        `json:"-"`
}

// MemberEnd says how a member of a group has ended for good.
type MemberEnd string

// The ends.
const (
	EndedWell  MemberEnd = "normal"
	EndedBadly MemberEnd = "error"
)

// OrderVerb says what an order asks for.
type OrderVerb string

// The verbs of orders.
const (
	OrderStart   OrderVerb = "start"
	OrderStop    OrderVerb = "stop"
	OrderUnstop  OrderVerb = "unstop" // ends a stop and starts nothing: an operator has started the app on one node
	OrderHalt    OrderVerb = "halt"
	OrderUnhalt  OrderVerb = "unhalt"
	OrderDrain   OrderVerb = "drain"
	OrderUndrain OrderVerb = "undrain"
	OrderPause   OrderVerb = "pause"
	OrderResume  OrderVerb = "resume"
	OrderForget  OrderVerb = "forget"
)

var orderKinds = map[OrderVerb]KeyKind{
	OrderStart: KeyRun, OrderStop: KeyRun, OrderUnstop: KeyRun,
	OrderHalt: KeyHalt, OrderUnhalt: KeyHalt,
	OrderDrain: KeyDrain, OrderUndrain: KeyDrain,
	OrderPause: KeyPause, OrderResume: KeyPause,
	OrderForget: KeyForget,
}

// Key returns the key of the order. Its Kind is empty if this version does not know the verb.
func (o *Order) Key() Key { return Key{orderKinds[o.Verb], o.Name} }

// Is reports whether the order has this verb. o may be nil.
func (o *Order) Is(v OrderVerb) bool { return o != nil && o.Verb == v }

// HoldsOrder reports whether keys of this kind have an Order as their value.
func (k KeyKind) HoldsOrder() bool {
	return k == KeyRun || k == KeyHalt || k == KeyDrain || k == KeyPause || k == KeyForget
}

// Sentence says what was ordered, by whom and when. A nil zone means UTC.
func (o *Order) Sentence(zone *time.Location) string {
	done := map[OrderVerb]string{
		OrderStart: "started", OrderStop: "stopped", OrderUnstop: "started on one node", OrderDrain: "drained",
		OrderUndrain: "undrained", OrderPause: "paused", OrderResume: "resumed", OrderForget: "forgotten",
		OrderHalt: "stopped", OrderUnhalt: "started",
	}
	return fmt.Sprintf("%s was %s %s", cmp.Or(o.Name, "the cluster"), done[o.Verb], o.Details(zone))
}

// Details says when the order was given, by whom, until when, and why.
func (o *Order) Details(zone *time.Location) string {
	format := func(t Time) string { return t.UTC().In(cmp.Or(zone, time.UTC)).Format("2006-01-02 15:04:05 MST") }
	text := "at " + format(o.At)
	if o.By != "" {
		text += " by " + o.By
	}
	if o.Until != 0 {
		text += ", until " + format(o.Until)
	}
	if o.Reason != "" {
		text += ": " + o.Reason
	}
	return text
}

// ImpossibleSerial reports whether a serial is so far ahead of the clock that it must be damaged. Real
// serials are about the time of day, so the next one can't overflow.
func ImpossibleSerial(serial int64, now Time) bool {
	const millennium = 1000 * 365 * 24 * 60 * 60 * 1000
	return serial > int64(now)+millennium
}
