package notice

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/status"
)

func TestOnlyALastingFailureIsARefusal(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	var a Attempts
	a.Failed("first", 2*time.Minute, now)
	a.Failed("second", 0, now.Add(59*time.Second))
	if got := a.Refusal(); got != "" {
		t.Errorf("within a minute: %q", got)
	}
	a.Failed("third", 0, now.Add(time.Minute))
	if got := a.Refusal(); got != "third" {
		t.Errorf("after a minute: %q", got)
	}

	a = Attempts{}
	a.Failed("wait", time.Hour, now)
	if got := a.Refusal(); got != "wait" {
		t.Errorf("with a pause of an hour: %q", got)
	}
}

func TestARefusalEndsOnlyWithItsOwnProcess(t *testing.T) {
	now := time.Unix(1_800_000_000, 0)
	r := Refusals{}
	r.Hear("2", status.Refusal{Host: "b", Error: strings.Repeat("x", 9000)}, now)
	r.Hear("1", status.Refusal{Host: "a", Error: "403"}, now)
	r.Hear("3", status.Refusal{Host: "a"}, now) // it has another receiver
	if got := r.First(); got.Error != "403" {
		t.Errorf("got %+v", got)
	}
	r.Hear("1", status.Refusal{Host: "a"}, now)
	if got := r.First(); got.Host != "b" || len(got.Error) > 400 {
		t.Errorf("got %+v", got)
	}
	r.Forget(now.Add(time.Second))
	if got := r.First(); got != (status.Refusal{}) {
		t.Errorf("a silent process still reports %+v", got)
	}
}
