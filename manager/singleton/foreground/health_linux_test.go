package foreground

import (
	"context"
	"errors"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// The test plays the warden's loop, so it decides when a killed check counts as reaped.
func TestCheckWaitsForTheKilledOneBeforeIt(t *testing.T) {
	loop, results := make(chan func()), make(chan error, 1)
	e := &execCheck{args: []string{"/bin/sleep", "1000"}, inLoop: loop, busy: make(chan struct{}, 1)}
	attempt := func(ctx context.Context) { results <- e.probe(ctx) }
	start := func() {
		if (<-loop)(); e.pid == 0 {
			t.Fatal(<-results)
		}
	}

	hung, giveUp := context.WithCancel(t.Context())
	go attempt(hung)
	start()
	giveUp()
	(<-loop)() // kills it
	<-results

	short, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	go attempt(short)
	select {
	case <-loop:
		t.Fatal("a check starts before the killed one has ended")
	case err := <-results:
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("beside a check that does not end: got %v, want a timeout", err)
		}
	}

	go attempt(t.Context())
	e.ended(unix.WaitStatus(unix.SIGKILL))
	start()
	e.ended(0)
	if err := <-results; err != nil {
		t.Errorf("the check after the killed one: %v", err)
	}
}
