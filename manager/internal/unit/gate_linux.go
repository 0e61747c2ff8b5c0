package unit

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/disk"
	"github.com/regent/regent/manager/run/samehost"
)

const (
	unitsDir = "/etc/systemd/system" // not in /run: the gate must be there when the machine boots
	filesDir = "/run/regent-units"
	flock    = "/usr/bin/flock"
	skipCode = "254" // the highest exit code after which systemd skips a start, unless SuccessExitStatus lists it

	// flock succeeds only if it can't get a shared lock.
	dropInFormat = `# regent decides when this unit runs. To undo that, run: regent release %s
[Service]
ExecCondition=+/bin/sh -c '` + flock + ` --shared --nonblock --conflict-exit-code 0 %s /bin/false || exit ` + skipCode + `'
Slice=%s
Restart=no
EnvironmentFile=-%s
`
)

// file is a kind of file that each unit has in filesDir.
type file string

const (
	gate      file = ".gate" // an exclusive lock opens the gate, and a shared one keeps it closed
	inUse     file = ".used" // a node has a shared lock while its configuration names the unit
	variables file = ".env"  // a stand-in has an exclusive lock, also while it stops the unit behind a closed gate

	condition   file = ".open" // see meetCondition
	halfStarted file = ".half" // see noteHalfStarted
	earlierWork file = ".ran"  // see checkEarlierWork
)

func (f file) of(name string) string { return filepath.Join(filesDir, name+string(f)) }

// lock fails at once if somebody else has a conflicting lock.
func (f file) lock(name string, how int) (*os.File, error) {
	_ = os.Mkdir(filesDir, 0o700) // other users must not open a gate
	opened, err := os.OpenFile(f.of(name), os.O_CREATE|os.O_RDONLY, 0o600)
	if err == nil {
		if err = unix.Flock(int(opened.Fd()), how|unix.LOCK_NB); err != nil {
			_ = opened.Close()
		}
	}
	return opened, err
}

func sliceOf(name string) string { return samehost.Unit(name).Slice() }

func dropInOf(name string) string { return filepath.Join(unitsDir, name+".d", "zz-regent.conf") }

func errNoGate(name string) error {
	return fmt.Errorf("another drop-in overrides %s, or systemd is older than version 243. Run: systemctl cat %s", dropInOf(name), name)
}

// installGate writes the drop-in, and makes systemd read it.
func (s service) installGate(isJob bool) (state, error) {
	st, err := s.state()
	if err != nil || st.load == "loaded" && st.refusal(s.name, isJob) != nil { // a missing unit gets a gate, because its installation starts it
		return st, cmp.Or(err, st.refusal(s.name, isJob))
	}
	path, text := dropInOf(s.name), fmt.Sprintf(dropInFormat, s.name, gate.of(s.name), sliceOf(s.name), variables.of(s.name))
	if isJob {
		text += fmt.Sprintf(onceFormat, condition.of(s.name))
	}
	if isJob || st.isOneshot() || st.load != "loaded" {
		text += fmt.Sprintf(conditionFormat, condition.of(s.name))
	}
	old, _ := os.ReadFile(path)
	if string(old) != text {
		_ = os.Mkdir(filepath.Dir(path), 0o755)
		if err := cmp.Or(disk.WriteSynced(path, []byte(text)), os.Chmod(path, 0o644)); err != nil {
			return st, err
		}
	}
	if st.load == "loaded" && (string(old) != text || !st.gated && st.outdated) {
		if err = s.ReloadContext(s.ctx); err == nil {
			st, err = s.state()
		}
	}
	return st, cmp.Or(err, st.refusal(s.name, isJob))
}

// Kept returns the units of this machine that have a gate.
func Kept() []string {
	names, _ := filepath.Glob(dropInOf("*"))
	for i, path := range names {
		dir := filepath.Base(filepath.Dir(path))
		names[i] = dir[:len(dir)-len(".d")]
	}
	return append(names, keptProjects()...)
}

// Release gives a unit back to systemd. It works without a running systemd, too.
func Release(ctx context.Context, name string) error {
	used, err := inUse.lock(name, unix.LOCK_EX)
	if errors.Is(err, unix.EWOULDBLOCK) {
		return errors.New("a running node has this unit. Stop its app, remove the app from the configuration, and run: regent reload")
	} else if err != nil {
		return fmt.Errorf("%w. Run the command with sudo", err)
	}
	defer func() { _ = used.Close() }()
	if isProject(name) {
		return releaseProject(ctx, name)
	}
	if CheckMachine() == nil {
		if err := withService(ctx, name, forever, service.stop); err != nil {
			return err
		}
		for _, c := range companions {
			_ = withService(ctx, c.of(name), WorkMax, service.dismiss) // a companion that stays does no harm
		}
	}
	samehost.Unit(name).Unseal()
	err = os.Remove(dropInOf(name))
	for _, path := range []string{filepath.Dir(dropInOf(name)), gate.of(name), variables.of(name), inUse.of(name), condition.of(name), halfStarted.of(name), earlierWork.of(name), emptyStartOf(name), filesDir} {
		_ = os.Remove(path) // a directory stays if it has other files
	}
	if err != nil || CheckMachine() != nil {
		return err
	}
	return withService(ctx, name, WorkMax, func(s service) error {
		_, _ = s.StopUnitContext(s.ctx, sliceOf(name), "replace", nil)
		return s.ReloadContext(s.ctx)
	})
}
