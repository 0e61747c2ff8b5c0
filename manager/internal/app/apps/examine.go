package apps

import (
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/manager/internal/fence/guard"
	"github.com/regent/regent/manager/internal/node/agent"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/checkup"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
)

// examineMax is how long an examination waits for a disk.
const examineMax = 3 * time.Second

// Examiner examines this node's machine for "regent doctor".
type Examiner struct {
	Self         node.Name
	Version, Dir string
	Config       func() *config.Config // as of the latest reload
	InGo         map[string]func() run.Application
	Guard        *guard.Guard
	Clock        agent.Clock
	TimeSync     func(dir string, limit time.Duration) (time.Duration, error)

	calls singleflight.Group // see shared
}

func (e *Examiner) ReadClock() checkup.Clock {
	return checkup.Clock{Process: e.Guard.ID, Mono: time.Duration(e.Clock.Now()), WallMS: e.Clock.Wall()}
}

func (e *Examiner) Examine() checkup.Machine {
	m := checkup.Machine{
		Node: e.Self, Version: e.Version, System: samehost.System(), SlewPPM: samehost.ClockSlew(),
		Warden: e.Guard.Warden != nil, Cgroups: e.Guard.Warden.HasCgroup(), Protection: samehost.Protection(),
		Disk: checkup.Disk{Dir: e.Dir, Write: checkup.WriteHangs},
	}
	var both sync.WaitGroup
	fsync := syncTime{took: examineMax / 5} // if the five syncs of TimeSync don't end in time
	both.Go(func() { shared(&e.calls, "fsync", &fsync, e.timeSync) })
	both.Go(func() { shared(&e.calls, "disk", &m.Disk, func() checkup.Disk { return samehost.ExamineDisk(e.Dir) }) })
	ok := shared(&e.calls, "programs", &m.Programs, e.brokenPrograms)
	both.Wait()
	m.Disk.SyncMS = fsync.took.Milliseconds()
	if fsync.err != nil && m.Disk.Write == checkup.WriteOK {
		m.Disk.Write = checkup.WriteFails
	}
	m.Programs, m.ProgramsHang, m.Clock = append([]checkup.Program{}, m.Programs...), !ok, e.ReadClock()
	return m
}

type syncTime struct {
	took time.Duration
	err  error
}

func (e *Examiner) timeSync() syncTime {
	took, err := e.TimeSync(e.Dir, checkup.SyncFast)
	return syncTime{took, err}
}

func (e *Examiner) brokenPrograms() (broken []checkup.Program) {
	defs := Definitions{Config: e.Config(), InGo: e.InGo}
	for _, app := range defs.Config.Apps {
		def := defs.of(app, e.Guard.ID)
		def.Hurry = true
		w := workload.Of(def)
		broken = append(broken, w.Problems().ForDoctor(app.Name)...)
		for _, device := range w.UnguardedDisks() {
			broken = append(broken, checkup.Program{App: app.Name, Key: "mount", Name: device, Fault: checkup.Unguarded})
		}
		if name := w.Escape(); name != "" {
			broken = append(broken, checkup.Program{App: app.Name, Key: "command", Name: string(name), Fault: checkup.Escapes})
		}
	}
	return broken
}

// shared stores the result of f() in *to. If that takes longer than examineMax, it returns false and stores nothing.
// Concurrent callers share one call. So a disk that hangs blocks only one thread, however often people ask.
func shared[T any](calls *singleflight.Group, name string, to *T, f func() T) bool {
	select {
	case r := <-calls.DoChan(name, func() (any, error) { return f(), nil }):
		*to = r.Val.(T)
		return true
	case <-time.After(examineMax):
		return false
	}
}
