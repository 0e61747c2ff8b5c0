package unit

import (
	"context"
	"errors"
	"os/exec"
	"os/user"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/regent/regent/manager/internal/app/lacks"
	"github.com/regent/regent/manager/internal/resource/systemd"
)

func partsOf(all map[string]any) parts {
	p := parts{before: programsOf(all, "ExecStartPre"), start: programsOf(all, "ExecStart"), searchPath: systemd.Property[[]string](all, "ExecSearchPath")}
	if len(p.searchPath) == 0 {
		p.searchPath = defaultSearchPath
	}
	for _, key := range []string{"RootDirectory", "RootImage", "BindPaths", "BindReadOnlyPaths", "MountImages", "ExtensionImages", "ExtensionDirectories"} {
		value := reflect.ValueOf(all[key])
		p.ownRoot = p.ownRoot || (value.Kind() == reflect.String || value.Kind() == reflect.Slice) && value.Len() > 0
	}
	if !systemd.Property[bool](all, "DynamicUser") {
		p.user, p.group = systemd.Property[string](all, "User"), systemd.Property[string](all, "Group")
	}
	for _, entry := range systemd.Property[[][]any](all, "EnvironmentFiles") {
		if file, _ := entry[0].(string); entry[1] != true {
			p.envFiles = append(p.envFiles, file)
		}
	}
	for _, key := range []string{"Requires", "Wants", "BindsTo"} {
		p.pulls = append(p.pulls, systemd.Property[[]string](all, key)...)
	}
	for _, key := range []string{"Requires", "Requisite", "BindsTo"} {
		p.needs = append(p.needs, systemd.Property[[]string](all, key)...)
	}
	p.needs = slices.DeleteFunc(p.needs, needsNoFile)
	slices.Sort(p.needs) // systemd's order changes
	return p
}

// needsNoFile reports whether a unit is always there, or may appear by itself.
func needsNoFile(unit string) bool {
	return unit == "sysinit.target" || slices.Contains([]string{".slice", ".mount", ".device"}, filepath.Ext(unit))
}

func programsOf(all map[string]any, key string) (lines []program) {
	for _, entry := range systemd.Property[[][]any](all, key) {
		path, _ := entry[0].(string)
		args, _ := entry[1].([]string)
		lines = append(lines, program{path, args, entry[2] == true})
	}
	return lines
}

// missingParts joins the errors of parts.missing.
func (s conn) missingParts(p parts) error {
	mountedLater := func(file string) bool {
		return slices.ContainsFunc(p.pulls, func(name string) bool {
			if !strings.HasSuffix(name, ".mount") {
				return false
			}
			all, _ := s.Other(name).Properties()
			return systemd.Property[string](all, "ActiveState") != "active" && strings.HasPrefix(file, systemd.Property[string](all, "Where")+"/")
		})
	}
	startsService := func() bool {
		return slices.ContainsFunc(p.pulls, func(name string) bool {
			if !strings.HasSuffix(name, ".service") || strings.HasPrefix(name, systemd.ExplainerPrefix) {
				return false
			}
			g, _ := s.Other(name).Glance()
			return g.Load == "loaded" && g.Active != "active"
		})
	}
	loadState := func(name string) string {
		g, err := s.Other(name).Glance()
		if err != nil || g.Active == "active" {
			return ""
		}
		return g.Load
	}
	exists := func(database, name string) bool { return hasAccount(s.Ctx, database, name) }
	if all := p.missing(s.Name, environment{exists, mountedLater, loadState, startsService}); len(all) > 0 {
		return MissingParts{lacks.Join(all...)}
	}
	return nil
}

// hasAccount is false only if the account certainly does not exist. A program without cgo reads only the files in /etc, so getent
// asks LDAP and the like.
func hasAccount(ctx context.Context, database, name string) bool {
	_, err := strconv.ParseUint(name, 10, 32)
	if err != nil && database == "passwd" {
		_, err = user.Lookup(name)
	} else if err != nil {
		_, err = user.LookupGroup(name)
	}
	if err == nil {
		return true
	}
	const notFound = 2
	exit, ran := errors.AsType[*exec.ExitError](exec.CommandContext(ctx, "getent", database, name).Run())
	return !ran || exit.ExitCode() != notFound
}

// Program returns the file that the unit's ExecStart runs. It is empty if systemd does not tell.
func Program(name string) string {
	if systemd.CheckMachine() != nil {
		return ""
	}
	var p parts
	_ = withService(context.Background(), name, systemd.AnswerMax, func(s conn) error {
		all, err := s.settings()
		if !slices.Contains(systemd.Property[[]string](all, "DropInPaths"), emptyStartOf(name)) { // that replaces ExecStart for a stop
			p = partsOf(all)
		}
		return err
	})
	return p.mainProgram()
}
