package manager

import (
	"sync"
	"time"

	"github.com/regent/regent/manager/run/osproc"
	"github.com/regent/regent/manager/run/samehost"
	"github.com/regent/regent/policy/checkup"
)

// examineMax is how long an examination waits for a disk.
const examineMax = 3 * time.Second

// examiner examines this node's machine for "regent doctor".
type examiner struct {
	opts   *Options
	config func() *Config // as of the latest reload
	apps   *apps
	guard  *guard

	disk     sharedCall[checkup.Disk]
	programs sharedCall[[]checkup.Program]
}

func (e *examiner) readClock() checkup.Clock {
	return checkup.Clock{Process: e.guard.id, Mono: time.Duration(clock{}.Now()), WallMS: clock{}.Wall()}
}

func (e *examiner) examine() checkup.Machine {
	m := checkup.Machine{
		Node: NodeName(e.opts.Name), Version: e.opts.Version, System: samehost.System(), SlewPPM: samehost.ClockSlew(),
		Warden: e.guard.warden != nil, Cgroups: e.guard.warden.HasCgroup(), Protection: samehost.Protection(),
		Disk: checkup.Disk{Dir: e.apps.dataDir, Write: checkup.WriteHangs},
	}
	var both sync.WaitGroup
	both.Go(func() {
		if disk, ok := e.disk.do(func() checkup.Disk { return samehost.ExamineDisk(e.apps.dataDir) }); ok {
			m.Disk = disk
		}
	})
	broken, ok := e.programs.do(e.brokenPrograms)
	both.Wait()
	m.Programs, m.ProgramsHang, m.Clock = append([]checkup.Program{}, broken...), !ok, e.readClock()
	return m
}

func (e *examiner) brokenPrograms() (broken []checkup.Program) {
	for _, app := range e.config().Apps {
		if e.opts.Apps[string(app.Name)] != nil {
			app.Command = nil // the node ignores the command of an app in Go
		}
		broken = append(broken, osproc.BrokenPrograms(app)...)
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
