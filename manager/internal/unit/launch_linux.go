package unit

import (
	"context"

	"github.com/regent/regent/internal/disk"
	"github.com/regent/regent/internal/policy/appdata"
	"github.com/regent/regent/manager/internal/systemd"
)

// Launch returns how systemd starts the unit. It has no commands if the unit is missing, or while a stop has hidden them.
func Launch(ctx context.Context, name string) (l appdata.Launch, _ error) {
	if err := systemd.CheckMachine(); err != nil {
		return l, err
	}
	err := withService(ctx, name, systemd.WorkMax, func(s service) error {
		all, err := s.settings()
		if disk.Missing(emptyStartOf(name)) {
			l = appdata.Launch{User: systemd.Property[string](all, "User"), Commands: commandsOf(all, "ExecStart")}
		}
		return err
	})
	return l, err
}
