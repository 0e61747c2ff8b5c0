package virtual

import (
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"
)

// Window is how long [Server.Check] counts. It includes the renewals and heartbeats of that time.
const Window = 5 * time.Second

// Cost is what the clients of a server need for something.
type Cost struct {
	RoundTrips int // until the goal is reached; the other fields count for the whole Window

	Writes     int // of records, except those of Sessions
	Sessions   int // writes of the records of nodes, which are mostly renewals
	Events     int
	Requests   int // all other requests to JetStream, such as reads
	Heartbeats int // also the hellos of candidates
	Pulses     int // also their answers
	Others     int

	KiloAllocs int // thousands of allocations in the whole process; they stand for CPU time
}

func (s *Server) count(subject string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	tokens := append(strings.Split(subject, "."), "", "")
	switch c, kind := &s.sent, tokens[0]+" "+tokens[2]; {
	case kind == "$KV node":
		c.Sessions++
	case tokens[0] == "$KV":
		c.Writes++
	case tokens[0] == "$JS":
		c.Requests++
	case kind == "regent event":
		c.Events++
	case kind == "regent hb", kind == "regent singleton", kind == "regent node" && tokens[4] == "hb":
		c.Heartbeats++
	case kind == "regent node" && tokens[4] == "pulse":
		c.Pulses++
	default:
		c.Others++
	}
}

// takeSent returns the counts since the last call.
func (s *Server) takeSent() (sent Cost) {
	s.mu.Lock()
	defer s.mu.Unlock()
	sent, s.sent = s.sent, Cost{}
	return sent
}

// Check calls reachGoal, and waits for the rest of the Window. It fails the test if a count is above its limit.
func (s *Server) Check(t *testing.T, what string, most Cost, reachGoal func()) {
	t.Helper()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	s.takeSent()
	began := time.Now()
	reachGoal()
	took := time.Since(began)
	time.Sleep(Window - took)
	runtime.ReadMemStats(&after)
	got := s.takeSent()
	got.RoundTrips = int((took + RoundTrip - 1) / RoundTrip)
	if !RaceDetector() {
		got.KiloAllocs = int(after.Mallocs-before.Mallocs) / 1000
	}
	t.Logf("%s: %+v", what, got)
	for field, value := range reflect.ValueOf(got).Fields() {
		if limit := reflect.ValueOf(most).FieldByIndex(field.Index); value.Int() > limit.Int() {
			t.Errorf("%s needs %v %s, and may need %v", what, value, field.Name, limit)
		}
	}
}

// RaceDetector reports whether this program was built with -race. It then allocates more.
func RaceDetector() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}
