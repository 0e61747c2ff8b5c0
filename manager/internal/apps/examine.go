package apps

import (
	"sync"
	"time"

	"github.com/regent/regent/manager/agent"
	"github.com/regent/regent/manager/internal/guard"
	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/manager/run/osproc"
	"github.com/regent/regent/manager/run/samehost"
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
	SlowSync     func(dir string, limit time.Duration) time.Duration

	disk     sharedCall[checkup.Disk]
	fsync    sharedCall[time.Duration]
	programs sharedCall[[]checkup.Program]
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
	fsync := examineMax / 5 // if the five syncs of SlowSync don't end in time
	both.Go(func() {
		if took, ok := e.fsync.do(func() time.Duration { return e.SlowSync(e.Dir, checkup.SyncFast) }); ok {
			fsync = took
		}
	})
	both.Go(func() {
		if disk, ok := e.disk.do(func() checkup.Disk { return samehost.ExamineDisk(e.Dir) }); ok {
			m.Disk = disk
		}
	})
	broken, ok := e.programs.do(e.brokenPrograms)
	both.Wait()
	m.Disk.SyncMS = fsync.Milliseconds()
	m.Programs, m.ProgramsHang, m.Clock = append([]checkup.Program{}, broken...), !ok, e.ReadClock()
	return m
}

func (e *Examiner) brokenPrograms() (broken []checkup.Program) {
	for _, app := range e.Config().Apps {
		if e.InGo[string(app.Name)] != nil {
			app.Command = nil // the node ignores the command of an app in Go
		}
		broken = append(broken, osproc.BrokenPrograms(app)...)
		if name := config.FindEscape(app.Command); name != "" {
			broken = append(broken, checkup.Program{App: app.Name, Key: "command", Name: string(name), Fault: checkup.Escapes})
		}
	}
	return broken
}

// sharedCall lets concurrent callers share one call. So a disk that hangs blocks only one thread, however
// often people ask.
type sharedCall[T any] struct {
	mu     sync.Mutex
	done   chan struct{} // nil: no call runs
	result *T
}

// do returns the result of f(), or false after examineMax.
func (s *sharedCall[T]) do(f func() T) (none T, _ bool) {
	s.mu.Lock()
	if s.done == nil {
		s.done, s.result = make(chan struct{}), new(T)
		go func() {
			result := f()
			s.mu.Lock()
			defer s.mu.Unlock()
			*s.result = result
			close(s.done)
			s.done = nil
		}()
	}
	done, result := s.done, s.result
	s.mu.Unlock()
	select {
	case <-done:
		return *result, true
	case <-time.After(examineMax):
		return none, false
	}
}
