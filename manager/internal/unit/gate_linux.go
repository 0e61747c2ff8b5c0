package unit

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/regent/regent/internal/disk"
	"github.com/regent/regent/internal/procinfo"
	"github.com/regent/regent/manager/internal/systemd"
	"github.com/regent/regent/manager/run/samehost"
)

const (
	skipCode = "254" // the highest exit code after which systemd skips a start, unless SuccessExitStatus lists it

	// flock succeeds only if it can't get a shared lock. The last file is the bolt.
	dropInFormat = `# regent decides when this unit runs. To undo that, run: regent release %[1]s
[Service]
ExecCondition=+/bin/sh -c 'test ! -e %[5]s && ` + systemd.Flock + ` --shared --nonblock --conflict-exit-code 0 %[2]s /bin/false || exit ` + skipCode + `'
Slice=%[3]s
Restart=no
EnvironmentFile=-%[4]s
EnvironmentFile=-%[5]s
`
)

// The files of a oneshot unit.
const (
	halfStarted systemd.File = ".half" // see noteHalfStarted
	earlierWork systemd.File = ".ran"  // see checkEarlierWork
)

func dropInOf(name string) string {
	return filepath.Join(systemd.UnitsDir, name+".d", "zz-regent.conf")
}

func errNoGate(name string) error {
	return fmt.Errorf("another drop-in overrides %s, or systemd is older than version 243. Run: systemctl cat %s", dropInOf(name), name)
}

// installGate writes the drop-in, and makes systemd read it.
func (s service) installGate(isJob bool) (state, error) {
	st, err := s.state()
	if err != nil || st.load == "loaded" && st.refusal(s.Name, isJob) != nil { // a missing unit gets a gate, because its installation starts it
		return st, cmp.Or(err, st.refusal(s.Name, isJob))
	}
	path, text := dropInOf(s.Name), fmt.Sprintf(dropInFormat, s.Name, systemd.Gate.Of(s.Name), systemd.SliceOf(s.Name), systemd.Variables.Of(s.Name), bolt.Of(s.Name))
	if isJob {
		text += fmt.Sprintf(onceFormat, systemd.Condition.Of(s.Name)) + fmt.Sprintf(markFormat, procinfo.MarkOf(s.Name))
	}
	if isJob || st.isOneshot() || st.load != "loaded" {
		text += fmt.Sprintf(conditionFormat, systemd.Condition.Of(s.Name))
	}
	old, _ := os.ReadFile(path)
	if string(old) != text {
		_ = os.Mkdir(filepath.Dir(path), 0o755)
		if err := cmp.Or(disk.WriteSynced(path, []byte(text)), os.Chmod(path, 0o644)); err != nil {
			return st, err
		}
	}
	if st.load == "loaded" && (string(old) != text || !st.gated && st.outdated) {
		if err = s.Reload(); err == nil {
			st, err = s.state()
		}
	}
	return st, cmp.Or(err, st.refusal(s.Name, isJob))
}

// Kept returns the services of this machine that have a gate.
func Kept() []string {
	names, _ := filepath.Glob(dropInOf("*"))
	for i, path := range names {
		dir := filepath.Base(filepath.Dir(path))
		names[i] = dir[:len(dir)-len(".d")]
	}
	return names
}

// Release gives a unit back to systemd. It works without a running systemd, too.
func Release(ctx context.Context, name string) error {
	used, err := systemd.LockUnused(name)
	if err != nil {
		return err
	}
	defer func() { _ = used.Close() }()
	if systemd.CheckMachine() == nil {
		if err := withService(ctx, name, systemd.Forever, service.stop); err != nil {
			return err
		}
		for _, aux := range auxUnits {
			_ = systemd.With(ctx, aux.Of(name), systemd.WorkMax, systemd.Conn.Dismiss) // one that stays does no harm
		}
	}
	samehost.Unit(name).Unseal()
	err = os.Remove(dropInOf(name))
	for _, path := range []string{filepath.Dir(dropInOf(name)), systemd.Gate.Of(name), systemd.Variables.Of(name), systemd.InUse.Of(name), systemd.Condition.Of(name), bolt.Of(name), halfStarted.Of(name), earlierWork.Of(name), emptyStartOf(name)} {
		_ = os.Remove(path) // a directory stays if it has other files
	}
	systemd.RemoveFilesDir()
	if err != nil || systemd.CheckMachine() != nil {
		return err
	}
	return withService(ctx, name, systemd.WorkMax, func(s service) error {
		_ = s.Other(systemd.SliceOf(name)).Stop(systemd.Replace)
		return s.Reload()
	})
}
