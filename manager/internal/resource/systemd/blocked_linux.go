package systemd

// What does the journal say when a gate blocks a start? It gets the unit's note, and then the comments of the gate's own file.
// That needs only sh, cat and sed, so it works when regent is no longer installed.

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/manager/internal/resource/unitnote"
)

// DropInOf returns the file with the gate of a service.
func DropInOf(name string) string { return filepath.Join(UnitsDir, name+".d", "zz-regent.conf") }

// ParentDropInOf returns the file that marks a project as taken.
func ParentDropInOf(name string) string {
	return filepath.Join(UnitsDir, "regent.slice.d", name+".conf")
}

// ExplainBlock returns a script for a unit's file, without single quotes. name is the specifier of the blocked unit or project.
func ExplainBlock(name string) string {
	return fmt.Sprintf(`/bin/cat "%s" 2>/dev/null; /bin/sed -n "s/^# //p" "%s" "%s" 2>/dev/null`, unitnote.TextOf(name), DropInOf(name), ParentDropInOf(name))
}

// A condition or an assertion runs no command of its unit. But systemd still starts what that unit wants, so an explainer can speak for it.
const (
	// ExplainerPrefix begins the name of each explainer.
	ExplainerPrefix = "regent-blocked@"

	explainerFile   = UnitsDir + "/" + ExplainerPrefix + ".service"
	explainerFormat = `[Unit]
Description=regent's explanation of a blocked start of %%i
DefaultDependencies=no
StartLimitIntervalSec=0
ConditionPathExists=!%s
[Service]
Type=oneshot
Slice=system.slice
SyslogIdentifier=regent
LogExtraFields=OBJECT_SYSTEMD_UNIT=%%i
ExecStart=-/bin/sh -c '%s'
`
)

// WantExplainer returns the lines of the section Unit with which a blocked start is explained. Call InstallExplainer too.
func WantExplainer(name string) string {
	return fmt.Sprintf("Wants=%s%s.service\nAfter=%[1]s%s.service\n", ExplainerPrefix, name)
}

// InstallExplainer writes the template of all explainers.
func InstallExplainer() (changed bool, _ error) {
	return InstallFile(explainerFile, fmt.Sprintf(explainerFormat, Condition.Of("%i"), ExplainBlock("%i")))
}

// RemoveExplainer removes that template if no gate is left. One that stays does no harm.
func RemoveExplainer() {
	services, _ := filepath.Glob(DropInOf("*"))
	projects, _ := filepath.Glob(ParentDropInOf("*.compose"))
	if len(services)+len(projects) == 0 {
		_ = os.Remove(explainerFile)
	}
}

// InstallFile gives a file of systemd this text. The caller makes systemd read it.
func InstallFile(path, text string) (changed bool, _ error) {
	if old, _ := os.ReadFile(path); string(old) == text {
		return false, nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return false, err
	}
	// A crash must not leave an empty gate. Two keepers may write the explainer at once, so each has its own temporary file.
	return true, disk.Write(path, []byte(text), disk.Options{Mode: 0o644})
}

// ReloadIfRunning makes systemd read its files. A package may also be removed where no systemd runs.
func ReloadIfRunning(ctx context.Context) error {
	if CheckMachine() != nil {
		return nil
	}
	return With(ctx, "", WorkMax, Conn.Reload)
}
