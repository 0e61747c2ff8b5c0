package status

import "github.com/regent/regent/policy"

// Escaped says which member keeps a group on one node, because it has handed work to a daemon.
type Escaped struct {
	App policy.App `json:"app"`

	policy.Escaped
}

// IsHeld reports whether only an operator can move the app away from DataOn: it has stranded state, or escaped work.
func (a *App) IsHeld() bool { return len(a.Stranded) > 0 || a.Escaped.IsSet() }
