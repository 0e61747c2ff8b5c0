package foreground

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/candidate"
)

func TestMain(m *testing.M) {
	Main(nil)
	m.Run()
}

func newCommand(t *testing.T) *Command {
	c, err := New(Options{
		Path: "/bin/true", Args: []string{"true"},
		Env:     func(candidate.Start) []string { return nil },
		Warning: func() time.Duration { return 0 },
		Watched: func() any { return nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// On a stalled machine the lease may end before the warden runs. Only the outcome Killed lets the candidate stand by again.
func TestStartAfterTheLeaseIsNoFailure(t *testing.T) {
	c := newCommand(t)
	for _, late := range []time.Duration{0, wardenLate, 10 * wardenLate} {
		told := make(chan candidate.Input, 2)
		c.Start(candidate.Start{}, samehost.Boottime()-late, func(in candidate.Input) { told <- in })
		c.SetDeadline(samehost.Boottime() + time.Hour) // the candidate renews, but the warden reads that too late
		if got, _ := (<-told).(candidate.Ended); got.Outcome != candidate.Killed {
			t.Errorf("%v after the deadline: got %+v, want the outcome %s", late, got, candidate.Killed)
		}
	}
}

func TestLeaseIsNamedIfItsEndKillsTheWarden(t *testing.T) {
	told := make(chan candidate.Input, 2)
	newCommand(t).Start(candidate.Start{}, samehost.Boottime()-10*wardenLate, func(in candidate.Input) { told <- in })
	if got, _ := (<-told).(candidate.Ended); !strings.HasSuffix(got.Text, "because the lease has ended") {
		t.Errorf("got %+v", got)
	}
}
