package workload

// Do the owners of the app's files keep their numbers in a copy, or their names?

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"

	systemdunit "github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/policy/appdata"
)

const scriptMax = 64 << 10 // bytes

// ownerRule looks at the app before each copy, because a unit or a script can change without a reload.
type ownerRule struct {
	def  Definition
	last atomic.Pointer[bool] // stands in while systemd can't tell
}

// keepsNumbers blocks if a disk hangs.
func (r *ownerRule) keepsNumbers(ctx context.Context) (bool, error) {
	keeps := false
	for _, d := range r.def.writers() {
		launch, err := d.launch(ctx)
		if last := r.last.Load(); last != nil && d.Unit != "" && (err != nil || len(launch.Commands) == 0) {
			return *last, nil
		}
		if err != nil {
			return false, fmt.Errorf("the node can't find out whether %s runs a container: %w", d.Unit, err)
		}
		keeps = keeps || d.Compose != "" || launch.KeepsNumbers()
	}
	r.last.Store(&keeps)
	return keeps, nil
}

// writers returns the app itself, or its group if the app only holds the data. A backup in a container must not decide
// about the files of a service.
func (d Definition) writers() (all []Definition) {
	if _, onlyHolds := bodyOf(d).(none); !onlyHolds {
		return []Definition{d}
	}
	for _, name := range d.Config.Together(d.Name) {
		if member, ok := d.Config.App(name); ok && !member.Schedule.IsSet() {
			all = append(all, Definition{App: *member, Config: d.Config})
		}
	}
	return all
}

func (d Definition) launch(ctx context.Context) (l appdata.Launch, err error) {
	switch bodyOf(d).(type) {
	case unit:
		l, err = systemdunit.Launch(ctx, d.Unit)
	case command:
		program := d.process().Program() // it may be a script in PATH
		l = appdata.Launch{User: d.User, Commands: [][]string{d.Command, {program}}}
	}
	if !l.IsRoot() { // another user may be able to write the script, and must not choose who owns files on the standbys
		return l, err
	}
	for _, file := range l.Files() {
		if !filepath.IsAbs(file) {
			file = filepath.Join(d.Dir, file)
		}
		if text := readStart(file); appdata.IsShellScript(file, text) {
			l.Scripts = append(l.Scripts, text)
		}
	}
	return l, err
}

// readStart returns nothing unless the path leads to a plain file. Most words of a command name none.
func readStart(path string) string {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() {
		return ""
	}
	isScriptLike := info.Mode()&0o111 != 0 || filepath.Ext(path) == ".sh"
	if !isScriptLike { // a Go app of this process would lose its locks on a file that is closed here
		return ""
	}
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer func() { _ = file.Close() }()
	text, _ := io.ReadAll(io.LimitReader(file, scriptMax)) // a part is better than nothing
	return string(text)
}
