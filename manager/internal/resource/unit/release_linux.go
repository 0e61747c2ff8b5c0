package unit

// How does a unit leave regent without a second instance? Its gate stays, unless only a person can start the unit afterwards.

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/manager/local/samehost"
)

// KeepBlocked brings the gate of an earlier version up to date, so that a blocked start says how to free the unit.
// It returns that command. The caller makes systemd read a changed gate.
func KeepBlocked(name string) (free string, changed bool, _ error) {
	UnsealIfAtRest(name) // its node may have ended before it could
	old, err := os.ReadFile(dropInOf(name))
	if err != nil {
		return "", false, err
	}
	g := gate{
		isJob:        WasJob(name),
		hasCondition: strings.Contains(string(old), systemd.Condition.Of(name)),
	}
	changed, err = g.write(name)
	return freeCommand(name), changed, err
}

// WasJob reports whether the gate of a unit is that of a job.
func WasJob(name string) bool {
	text, _ := os.ReadFile(dropInOf(name)) // without a gate, it was none
	return strings.Contains(string(text), fmt.Sprintf(onceFormat, systemd.Condition.Of(name)))
}

// UnsealIfAtRest leaves it to the gate to block a unit whose instance has ended. A sealed slice would block it without a word.
func UnsealIfAtRest(name string) {
	if systemd.CheckMachine() != nil {
		return
	}
	for _, file := range []systemd.File{systemd.Gate, systemd.Variables} { // no stand-in may live
		lock, err := file.Lock(name, unix.LOCK_SH)
		if err != nil {
			return
		}
		defer func() { _ = lock.Close() }()
	}
	_ = withService(context.Background(), name, systemd.AnswerMax, func(s conn) error { // a seal that stays is safe
		g, err := s.Glance()
		if err == nil && (g.Active == "inactive" || g.Active == "failed") { // a start that waits has yet to pass the gate
			samehost.Unit(name).Unseal()
			Unbolt(name)
		}
		return err
	})
}

// Disable makes sure that only a person can start the unit. If something else still could, it returns that.
// In case of doubt it returns an error.
func Disable(ctx context.Context, name string) (starters []string, _ error) {
	if err := systemd.CheckMachine(); err != nil {
		return nil, err
	}
	err := withService(ctx, name, systemd.WorkMax, func(s conn) (err error) {
		if starters, err = s.starters(); err != nil {
			return err
		}
		// A unit that stays blocked also stays enabled, so that it is as before once a person frees it.
		starters = slices.DeleteFunc(starters, func(starter string) bool { return isEnabledFor(starter, name) })
		if len(starters) > 0 {
			return nil
		}
		links, _ := filepath.Glob(linkOf("*", name))
		for _, link := range links {
			if err := os.Remove(link); err != nil {
				return err
			}
		}
		starters, err = s.starters() // a unit may name it too
		return err
	})
	return starters, err
}

// linkOf returns the pattern of the links that "systemctl enable" makes. That command could also remove them, but it would
// disable other units too, and unlink a unit whose file is elsewhere.
func linkOf(starter, name string) string {
	return filepath.Join(systemd.UnitsDir, starter+".*s", name) // wants, requires or upholds
}

func isEnabledFor(starter, name string) bool {
	links, _ := filepath.Glob(linkOf(starter, name))
	return len(links) > 0
}

// starters returns what can start the unit. That includes the dependencies that generators add.
func (s conn) starters() (starters []string, _ error) {
	if err := s.Reload(); err != nil { // systemd may not know the latest files
		return nil, err
	}
	all, err := s.Properties()
	if err != nil {
		return nil, err
	}
	if systemd.Property[string](all, "LoadState") == "not-found" {
		return []string{"the installation of its package"}, nil
	}
	for _, relation := range []string{"WantedBy", "RequiredBy", "BoundBy", "UpheldBy", "TriggeredBy", "OnFailureOf", "OnSuccessOf"} {
		starters = append(starters, systemd.Property[[]string](all, relation)...)
	}
	if systemd.Property[string](all, "BusName") != "" {
		starters = append(starters, "D-Bus")
	}
	slices.Sort(starters)
	return slices.Compact(starters), nil
}
