package policy

import (
	"time"

	"github.com/regent/regent/policy/node"
)

// Proof says how the death of a node was proved.
type Proof string

// The proofs of death.
const (
	ProofWarden   Proof = "warden"    // the node's warden has killed its processes
	ProofSameHost Proof = "same_host" // another node on the same machine saw that the processes are gone
	ProofNextRun  Proof = "next_run"  // the node's own next run saw that the processes are gone
	ProofLease    Proof = "lease"     // the lease ran out; the node may be only cut off
)

// Death says who has ended the session of a node, how and when. It is part of the write that ends the
// session. So every node that reads the record can report the same event. No decision depends on it.
type Death struct {
	Session Session       `json:"session"` // empty: not known, because the record was damaged
	Process Nonce         `json:"agent"`   // the process that had the session; empty: not known
	Proof   Proof         `json:"proof"`
	By      node.Name     `json:"by"`
	At      Time          `json:"at"`    // when the write was sent
	Clock   string        `json:"clock"` // identifies the monotonic clock that measured Mono
	Mono    time.Duration `json:"mono"`  // when the write was sent

	Shortage Shortage `json:"shortage,omitempty"` // set if the warden has killed a node that missed its deadline
}
