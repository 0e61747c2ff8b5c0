package unit

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/policy/resource/service"
)

// oneshotRefusal returns an error unless the unit's stop can undo its start.
func oneshotRefusal(st service.State, name string) error {
	works := func(args []string) bool { return len(args) > 0 && filepath.Base(args[0]) != "true" }
	starts, stops := slices.ContainsFunc(st.Commands, works), slices.ContainsFunc(st.StopCommands, works)
	switch {
	case !st.Remains:
		return fmt.Errorf("%s has Type=oneshot without RemainAfterExit, so it is a job that ends. Give the app a schedule, or run it with: regent run --or-skip", name)
	case stops && st.RefusesStop:
		return fmt.Errorf("%s has RefuseManualStop, so regent could not stop it. Remove that line from the unit", name)
	case stops && (starts || len(st.Commands) == 0 || len(st.Parts) == 0):
		return nil
	}
	if instances := instancesOf(st, name); len(instances) > 0 {
		return fmt.Errorf("%s has Type=oneshot, and only stands for other units. Write unit: %s", name, strings.Join(instances[:min(len(instances), 3)], " or "))
	}
	return fmt.Errorf("%s has Type=oneshot and no ExecStop, so regent could not end its work. Add ExecStop, or name the unit that does the work", name)
}

// instancesOf returns the services for which an umbrella unit stands. systemd knows only those that it has loaded.
func instancesOf(st service.State, name string) []string {
	all, prefix := slices.Clone(st.Parts), strings.TrimSuffix(name, ".service")+"@"
	files, _ := filepath.Glob(filepath.Join(filepath.Dir(st.Fragment), prefix+"?*.service"))
	for _, other := range slices.Concat(st.Wants, st.Requires, files) {
		if other = filepath.Base(other); strings.HasPrefix(other, prefix) {
			all = append(all, other)
		}
	}
	if len(all) > 0 || disk.Missing(filepath.Join(filepath.Dir(st.Fragment), prefix+".service")) {
		slices.Sort(all)
		return slices.Compact(all)
	}
	for _, instance := range debianInstances(name) {
		all = append(all, prefix+instance+".service")
	}
	return all
}

// debianInstances knows the names that nobody would guess.
func debianInstances(name string) (all []string) {
	switch clusters, _ := filepath.Glob("/etc/postgresql/*/*"); {
	case name == "postfix.service":
		return []string{"-"}
	case name == "postgresql.service" && len(clusters) > 0:
		for _, dir := range clusters {
			all = append(all, filepath.Base(filepath.Dir(dir))+"-"+filepath.Base(dir))
		}
		return all
	}
	return []string{"NAME"}
}
