package unit

import (
	"path/filepath"
	"strings"
	"time"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/internal/resource/systemd"
)

// ReadOutline fails if the unit is missing, or systemd does not tell.
func ReadOutline(name string) (o Outline, ok bool) {
	if systemd.CheckMachine() != nil {
		return o, false
	}
	all, err := readProperties(name, conn.settings)
	if err != nil || systemd.Property[string](all, "LoadState") != "loaded" {
		return o, false
	}
	o.Names = append([]string{name, systemd.Property[string](all, "Id")}, systemd.Property[[]string](all, "Names")...)
	o.Env = systemd.Property[[]string](all, "Environment")
	o.Commands = commandsOf(all, "ExecStart")
	o.User = systemd.Property[string](all, "User")
	o.WorkDir = strings.TrimLeft(systemd.Property[string](all, "WorkingDirectory"), "!-") // these say that it may be missing
	o.Before = commandsOf(all, "ExecStartPre")
	o.After = commandsOf(all, "ExecStartPost")
	for _, entry := range systemd.Property[[][]any](all, "EnvironmentFiles") {
		file, _ := entry[0].(string)
		o.EnvFiles = append(o.EnvFiles, file)
	}
	for _, dir := range systemd.Property[[]string](all, "StateDirectory") {
		o.StateDirs = append(o.StateDirs, filepath.Join("/var/lib", dir))
	}
	for _, dir := range systemd.Property[[]string](all, "ReadWritePaths") {
		o.Writable = append(o.Writable, filepath.Clean(strings.TrimLeft(dir, "-+")))
	}
	o.File = systemd.Property[string](all, "FragmentPath")
	return o, true
}

// Running returns the processes of a unit that runs without regent, and when it has started.
func Running(name string) (pids []int, since time.Time) {
	all, err := readProperties(name, conn.traces)
	main := int(systemd.Property[uint32](all, "MainPID"))
	if err != nil || main == 0 {
		return nil, time.Time{}
	}
	const enough = 64
	return procinfo.Descendants(main, enough), time.UnixMicro(int64(systemd.Property[uint64](all, "InactiveExitTimestamp")))
}
