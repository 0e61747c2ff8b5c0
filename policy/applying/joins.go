package applying

// Could this node run an app whose list it joins?

import (
	"errors"
	"fmt"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
)

// UnusableJoins checks the apps whose lists get this node with the files. A plan checks only the apps whose settings change.
func UnusableJoins(self node.Name, running config.Running, files *config.Config, planned []config.Change) (changes []config.Change) {
	for _, spec := range files.SpecsBeside(running.Specs, running.FirstVoters) {
		old := policy.FindSpec(running.Specs, spec.App)
		if old == nil || slices.Contains(old.Nodes(), self) || !slices.Contains(spec.Nodes(), self) {
			continue
		}
		app, configured := files.App(spec.App)
		if !configured || slices.ContainsFunc(planned, func(c config.Change) bool { return config.AppOf(c.Key) == spec.App }) {
			continue
		}
		err := running.Check(*app)
		if err == nil {
			continue
		}
		c := config.Change{Key: fmt.Sprintf("apps.%s.nodes", app.Name), Effect: config.Unusable}
		if errors.Is(err, config.ErrMachine) {
			c.Advice = fmt.Sprintf("%s could not start %v", app.Name, err)
		} else { // the error may quote a command
			c.Advice, c.Detail = fmt.Sprintf("%s could not start on this node. Fix that, and run the command again", app.Name), err.Error()
		}
		changes = append(changes, c)
	}
	return changes
}
