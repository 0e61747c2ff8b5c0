package status

import (
	"fmt"
	"slices"

	"github.com/regent/regent/policy/node"
)

// Needed returns how many voters must be up for a quorum.
func (q Quorum) Needed() int { return len(q.Voters)/2 + 1 }

// Down returns the voters that are not up.
func (q Quorum) Down() []node.Name { return except(q.Voters, q.Up) }

// Count returns words such as "1 of 3 voters is up".
func (q Quorum) Count() string {
	noun := "voters"
	if len(q.Voters) == 1 {
		noun = "voter"
	}
	return fmt.Sprintf("%d of %d %s %s up", len(q.Up), len(q.Voters), noun, isOrAre(len(q.Up)))
}

// Problem says why there is no quorum, and what to do. It is empty if there is a quorum.
func (q Quorum) Problem() string {
	lacking := q.Needed() - len(q.Up)
	switch down := q.Down(); {
	case q.OK:
		return ""
	case q.Mode == External:
		return "no quorum: JetStream on the external NATS does not answer. Run: regent doctor"
	case len(q.Voters) == 0:
		return "no quorum. Run: regent doctor"
	case lacking <= 0:
		return fmt.Sprintf("no quorum: %s, but no leader answers yet. If this lasts, run: regent doctor", q.Count())
	case lacking == 1:
		return fmt.Sprintf("no quorum: %s. Start %s", q.shortage(), join(down, " or "))
	default:
		return fmt.Sprintf("no quorum: %s. Start %d of %s", q.shortage(), lacking, join(down, ", "))
	}
}

func (q Quorum) shortage() string {
	return fmt.Sprintf("%s, %d %s needed", q.Count(), q.Needed(), isOrAre(q.Needed()))
}

func isOrAre(n int) string {
	if n == 1 {
		return "is"
	}
	return "are"
}

// except returns the nodes of all that are not in some.
func except(all, some []node.Name) []node.Name {
	return slices.DeleteFunc(slices.Clone(all), func(n node.Name) bool { return slices.Contains(some, n) })
}
