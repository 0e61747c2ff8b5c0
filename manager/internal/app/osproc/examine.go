package osproc

import (
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy/checkup"
)

// Examine returns an error if the user, the working directory, the program or its interpreter is missing now.
// In a hurry, it waits only briefly for systemd.
func (c Command) Examine(hurry bool) (checkup.Fault, error) {
	id, err := c.user().lookup()
	if err != nil {
		return checkup.NoUser, err
	}
	return c.body().examine(id, hurry)
}

// Program returns the file that the command runs, or "" if there is none.
func (c Command) Program() string {
	call, _ := c.resolve(run.Start{}, NATS{}, identity{})
	return call.Path
}
