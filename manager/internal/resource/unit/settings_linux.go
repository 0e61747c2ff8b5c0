package unit

import (
	"context"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/manager/internal/resource/etc"
	"github.com/regent/regent/manager/internal/resource/systemd"
)

// Describe says where to look for the unit's settings. It fails if the unit is missing, or systemd does not tell.
func Describe(name string) (_ etc.Service, ok bool) {
	if systemd.CheckMachine() != nil {
		return etc.Service{}, false
	}
	all, err := readProperties(name, conn.settings)
	if err != nil || systemd.Property[string](all, "LoadState") != "loaded" {
		return etc.Service{}, false
	}
	s := describe(all)
	s.Files = append(s.Files, filepath.Dir(dropInOf(name))) // systemd knows a new drop-in only after a reload
	times := sync.OnceValue(func() map[string]any {
		now, _ := readProperties(name, conn.traces) // without them, each change counts
		return now
	})
	s.HasWritten = func(modified time.Time) bool { return wasChanging(times(), modified) }
	return s, true
}

func readProperties(name string, read func(conn) (map[string]any, error)) (all map[string]any, _ error) {
	err := withService(context.Background(), name, systemd.AnswerMax, func(s conn) (err error) {
		all, err = read(s)
		return err
	})
	return all, err
}

func describe(all map[string]any) (s etc.Service) {
	fragment := systemd.Property[string](all, "FragmentPath")
	s.Files = append([]string{fragment, systemd.Property[string](all, "SourcePath")}, systemd.Property[[]string](all, "DropInPaths")...)
	for _, entry := range systemd.Property[[][]any](all, "EnvironmentFiles") {
		file, _ := entry[0].(string)
		s.Files = append(s.Files, file)
	}
	for _, dir := range systemd.Property[[]string](all, "ConfigurationDirectory") {
		s.Files = append(s.Files, "/etc/"+dir)
	}
	s.Lines = append(systemd.Property[[]string](all, "Environment"), systemd.Property[string](all, "WorkingDirectory"))
	for _, key := range []string{"ExecStartPre", "ExecStart", "ExecStartPost", "ExecReload"} {
		s.Lines = append(s.Lines, slices.Concat(commandsOf(all, key)...)...)
	}
	isRelative := func(file string) bool { return !filepath.IsAbs(file) }
	s.Files = slices.DeleteFunc(s.Files, isRelative)
	s.Packaged = slices.DeleteFunc([]string{fragment, partsOf(all).mainProgram()}, isRelative)
	return s
}

// simpleStart is how long a service is taken to start if it does not tell systemd when it is ready.
const simpleStart = 2 * time.Second

// wasChanging reports whether a time lies in the unit's last start or stop.
func wasChanging(all map[string]any, t time.Time) bool {
	at := func(event string) time.Time {
		return time.UnixMicro(int64(systemd.Property[uint64](all, event+"Timestamp")))
	}
	isBetween := func(from, to time.Time) bool { return from.Unix() > 0 && !t.Before(from) && !t.After(to) }
	started, stopped := at("ActiveEnter"), at("InactiveEnter")
	switch state, kind := systemd.Property[string](all, "ActiveState"), systemd.Property[string](all, "Type"); {
	case state == "activating":
		started = t
	case started.Before(at("InactiveExit")): // the start has failed, or was the run of a oneshot unit
		started = stopped
	case kind == "simple" || kind == "exec" || kind == "idle":
		started = started.Add(simpleStart)
	}
	if systemd.Property[string](all, "ActiveState") == "deactivating" {
		stopped = t
	}
	return isBetween(at("InactiveExit"), started) || isBetween(at("ActiveExit"), stopped)
}
