package unit

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/appdata/trap"
	"github.com/regent/regent/policy/resource/service"
)

const (
	skipCode = "254" // the highest exit code after which systemd skips a start, unless SuccessExitStatus lists it

	// A blocked start logs the comments. flock succeeds only if it can't get a shared lock. The last file is the bolt.
	dropInFormat = `# regent lets %[1]s start only as an app, because it must run on one machine at a time.
# To run it without regent, remove its app from the cluster, and choose the one machine with the current data.
# Only there, run as root: %[6]s
[Service]
ExecCondition=+/bin/sh -c 'test ! -e %[5]s && ` + systemd.Flock + ` --shared --nonblock --conflict-exit-code 0 %[2]s /bin/false 2>/dev/null || { %[7]s; exit ` + skipCode + `; }'
Slice=%[3]s
Restart=no
EnvironmentFile=-%[4]s
EnvironmentFile=-%[5]s
`

	// recoveryLine keeps systemd from killing a database that recovers or loads its data. The key start_timeout still sets a limit.
	// The time is not "infinity", so that StartTime can tell it from a unit's own.
	recoveryLine = "TimeoutStartSec=3000d\n"
	recoveryTime = 3000 * 24 * time.Hour
)

// The files of a oneshot unit.
const (
	halfStarted systemd.File = ".half" // see noteHalfStarted
	earlierWork systemd.File = ".ran"  // see checkEarlierWork
)

func dropInOf(name string) string { return systemd.DropInOf(name) }

// freeCommand returns the shell line that removes the gate. It needs no regent.
func freeCommand(name string) string {
	return "rm " + strings.ReplaceAll(dropInOf(name), `\`, `\\`) + " && systemctl daemon-reload"
}

// gate says which parts a drop-in has.
type gate struct{ isJob, hasCondition, isDatabase bool }

// write installs the files of the gate. The caller makes systemd read them.
func (g gate) write(name string) (changed bool, err error) {
	text := fmt.Sprintf(dropInFormat, name, systemd.Gate.Of(name), systemd.SliceOf(name), systemd.Variables.Of(name), bolt.Of(name),
		freeCommand(name), systemd.ExplainBlock("%n"))
	if g.isDatabase {
		text += recoveryLine
	}
	text += markLine(name)
	if g.isJob {
		text += fmt.Sprintf(onceFormat, systemd.Condition.Of(name))
	}
	if g.hasCondition {
		text += fmt.Sprintf(conditionFormat, systemd.Condition.Of(name)) + systemd.WantExplainer(name)
		changed, _ = systemd.InstallExplainer() // the gate matters more, and works without it
	}
	gateChanged, err := systemd.InstallFile(dropInOf(name), text)
	return changed || gateChanged, err
}

func errNoGate(name string) error {
	return fmt.Errorf("another drop-in overrides %s, or systemd is older than version 243. Run: systemctl cat %s", dropInOf(name), name)
}

// installGate writes the drop-in, and makes systemd read it.
func (s conn) installGate(isJob bool) (service.State, error) {
	st, err := s.state()
	if err != nil || st.Load == "loaded" && refusalOf(st, s.Name, isJob) != nil { // a missing unit gets a gate, because its installation starts it
		return st, cmp.Or(err, refusalOf(st, s.Name, isJob))
	}
	g := gate{isJob: isJob, hasCondition: isJob || st.IsOneshot() || st.Load != "loaded"}
	g.isDatabase = !g.hasCondition && trap.StartsDatabase(st.Commands)
	changed, err := g.write(s.Name)
	if err != nil {
		return st, err
	}
	if st.Load == "loaded" && (changed || !st.Gated && st.Outdated) {
		if err = s.Reload(); err == nil {
			st, err = s.state()
		}
	}
	return st, cmp.Or(err, refusalOf(st, s.Name, isJob))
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

// Release removes the gate of a unit. It works without a running systemd, too.
func Release(ctx context.Context, name string) error {
	used, err := systemd.LockUnused(name)
	if err != nil {
		return err
	}
	defer func() { _ = used.Close() }()
	if systemd.CheckMachine() == nil {
		if err := withService(ctx, name, systemd.Forever, conn.stop); err != nil {
			return err
		}
		for _, aux := range append([]systemd.AuxUnit{restartHold}, auxUnits...) {
			_ = systemd.With(ctx, aux.Of(name), systemd.WorkMax, systemd.Conn.Dismiss) // one that stays does no harm
		}
	}
	samehost.Unit(name).Unseal()
	err = os.Remove(dropInOf(name))
	for _, path := range []string{filepath.Dir(dropInOf(name)), systemd.Gate.Of(name), systemd.Variables.Of(name), systemd.InUse.Of(name), systemd.Condition.Of(name), bolt.Of(name), halfStarted.Of(name), earlierWork.Of(name), holdFile.Of(name), emptyStartOf(name)} {
		_ = os.Remove(path) // a directory stays if it has other files
	}
	systemd.RemoveFilesDir()
	systemd.RemoveExplainer()
	if err != nil || systemd.CheckMachine() != nil {
		return err
	}
	return withService(ctx, name, systemd.WorkMax, func(s conn) error {
		_ = s.Other(systemd.SliceOf(name)).Stop(systemd.Replace)
		return s.Reload()
	})
}
