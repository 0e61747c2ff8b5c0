package unit

import (
	"path/filepath"

	"github.com/regent/regent/manager/internal/systemd"
)

// ReadOutline fails if the unit is missing, or systemd does not tell.
func ReadOutline(name string) (o Outline, ok bool) {
	if systemd.CheckMachine() != nil {
		return o, false
	}
	all, err := readProperties(name, service.settings)
	if err != nil || systemd.Property[string](all, "LoadState") != "loaded" {
		return o, false
	}
	o.Names = append([]string{name, systemd.Property[string](all, "Id")}, systemd.Property[[]string](all, "Names")...)
	o.Env = systemd.Property[[]string](all, "Environment")
	o.Commands = commandsOf(all, "ExecStart")
	o.Before = commandsOf(all, "ExecStartPre")
	for _, entry := range systemd.Property[[][]any](all, "EnvironmentFiles") {
		file, _ := entry[0].(string)
		o.EnvFiles = append(o.EnvFiles, file)
	}
	for _, dir := range systemd.Property[[]string](all, "StateDirectory") {
		o.StateDirs = append(o.StateDirs, filepath.Join("/var/lib", dir))
	}
	return o, true
}
