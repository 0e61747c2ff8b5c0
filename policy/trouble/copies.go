package trouble

import (
	"fmt"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// MayNotOpen warns of a start on an incomplete copy that is no instant.
func MayNotOpen(kind string) string {
	return fmt.Sprintf("its %s database was copied while it ran, and may not open", kind)
}

// Copier says who copies the data of an app to its standbys.
type Copier int

// The copiers.
const (
	ByUser Copier = iota
	ByRegent
	ByNobody // the app has state that its keys don't name
)

// MoveWithoutLoss is the advice for an app whose move would lose data.
func MoveWithoutLoss(by Copier) string {
	if by == ByNobody {
		return "To move it with that state, add the lines that regent status --check prints"
	}
	if by == ByRegent {
		return "A move loses nothing while the app runs and its copies work. To see what is wrong, run: regent status"
	}
	return "To move an app without a loss, give it the key copy_every. Or stop it, copy its data, drain its node, and start it"
}

// ToMoveData is the advice for an app that stays with its data.
func ToMoveData(by Copier, app policy.App, to node.Name) string {
	return fmt.Sprintf("%s. To accept the loss, run: regent takeover %s --to %s --lose-data", MoveWithoutLoss(by), app, to)
}
