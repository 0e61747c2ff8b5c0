package unit

import (
	"context"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/policy/appdata"
)

// Launch returns how systemd starts the unit. It has no commands if the unit is missing, or while a stop has hidden them.
func Launch(ctx context.Context, name string) (l appdata.Launch, _ error) {
	if err := systemd.CheckMachine(); err != nil {
		return l, err
	}
	err := withService(ctx, name, systemd.WorkMax, func(s conn) error {
		all, err := s.settings()
		if disk.Missing(emptyStartOf(name)) {
			l = appdata.Launch{User: systemd.Property[string](all, "User"), Commands: commandsOf(all, "ExecStart")}
		}
		return err
	})
	return l, err
}
