package status

import (
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Pause is a pause that is in force. Order.Name is the app, or empty for the whole cluster.
type Pause struct {
	Order    *policy.Order `json:"order"`
	HeldBack []string      `json:"held_back,omitempty"` // the moves that the pause has prevented
}

// HeldBack says which moves a pause has prevented.
func HeldBack(moves []string) string {
	if len(moves) == 0 {
		return "The pause has held back no move"
	}
	return "The pause has held back " + Join(moves, ", ")
}

// Failback says when an app moves back to a better node.
type Failback struct {
	Node    node.Name   `json:"node"`
	At      policy.Time `json:"at"`
	Setting string      `json:"setting"` // the key of "failback" that makes the app wait longest, WaitsForEligible or WaitsForCalm
}

// WaitsForEligible is the Setting of a node whose check "eligible" has only just begun to pass again.
const WaitsForEligible = "eligible"

// WaitsForCalm is the Setting of a node that keeps failing.
const WaitsForCalm = "calm"

// ResumeCommand returns the command that ends a pause.
func ResumeCommand(pause *policy.Order) string {
	return strings.TrimSpace("regent resume " + pause.Name)
}
