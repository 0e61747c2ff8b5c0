package manager

import (
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/checkup"
)

// ExamineApp returns why an app of c could not start on this machine now, as "regent doctor" does without a node.
// It judges with the rights, the PATH and the working directory of this process.
func ExamineApp(c *Config, a policy.App) []checkup.Program {
	app, ok := c.App(a)
	if !ok {
		return nil
	}
	return workload.Of(workload.Definition{App: *app, Config: c, Hurry: true}).Problems().ForDoctor(a)
}
