package service

import (
	"context"
	"errors"
	"sync"
	"time"
)

// headerRequest names a request. A client without an answer sends the request again under the same
// name. The node does the request only once and sends the first answer again.
const headerRequest = "Regent-Request"

const nameMax = 64 // bytes

// rememberFor is the shortest time that a node remembers an answer. Clients repeat sooner.
const rememberFor = 3 * time.Minute

// attempt is a request with a name. Only the methods of attempts may change it.
type attempt struct {
	doing, done bool
	noted       bool // see First

	to    address // the latest sender; the answer goes there
	reply any
	err   error
}

// address says where an answer goes and whether it may be compressed.
type address struct {
	subject string
	zip     bool
}

// attempts are the recent requests that have a name.
type attempts struct {
	mu          sync.Mutex
	now, before map[string]*attempt
	since       time.Time // when now was created; before holds older requests
}

// begin returns the attempt with this name, and whether the caller must do it. If it is done
// already, the attempt contains the answer.
func (s *attempts) begin(name string, to address, now time.Time) (a attempt, do bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.now == nil || now.Sub(s.since) > rememberFor {
		s.now, s.before, s.since = map[string]*attempt{}, s.now, now
		for name, a := range s.before {
			if a.doing {
				s.now[name] = a
			}
		}
	}
	known := s.now[name]
	if known == nil {
		known = s.before[name]
	}
	if known == nil {
		known = &attempt{}
	}
	s.now[name], known.to = known, to
	do = !known.doing && !known.done
	known.doing = known.doing || do
	return *known, do
}

// end stores the result and returns where to send it. After CodeUnavailable nothing is stored, so
// the client can try again.
func (s *attempts) end(name string, reply any, err error) address {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.now[name]
	a.doing, a.done = false, errorCode(err) != CodeUnavailable
	a.noted = a.noted && !errors.Is(err, errCallerGone) // whoever sends it again gives a new command
	if a.done {
		a.reply, a.err = reply, err
	}
	return a.to
}

func errorCode(err error) int {
	if err == nil {
		return 0
	}
	return errorOf(err).Code
}

// note returns true only on the first call for a name.
func (s *attempts) note(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.now[name]
	first := a == nil || !a.noted
	if a != nil {
		a.noted = true
	}
	return first
}

type firstKey struct{}

// First reports whether this is its first call for the request of ctx. A client repeats a request
// that could not be done under the same name. With First the node writes it to the history only
// once.
func First(ctx context.Context) bool {
	first, _ := ctx.Value(firstKey{}).(func() bool)
	return first == nil || first()
}
