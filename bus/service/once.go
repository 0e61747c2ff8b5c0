package service

import (
	"context"
	"crypto/sha256"
	"errors"
	"maps"
	"strings"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/internal/async"
)

// headerID carries the ID that a client gives its request. The node uses the ID to run a command only
// once, and only while the client waits.
const headerID = "Regent-Request"

const (
	idMax       = 64              // bytes
	rememberFor = 3 * time.Minute // must be longer than a client waits before it retries
)

// job is the work for one request. Retries of the request share the job.
type job struct {
	state     jobState
	lastUsed  time.Time
	replyTo   address     // taken from the latest retry of the request
	recorded  bool        // see Call.First
	effective atomic.Bool // see Call.TookEffect
	reply     any
	err       error
}

type jobState int

const (
	jobOpen jobState = iota // new, or the last try has ended with CodeUnavailable before it took effect
	jobRunning
	jobDone
)

// jobKey is the same for a request and its retries. The same ID with another body is a new command.
type jobKey struct {
	quota
	id   string
	body [sha256.Size]byte
}

func keyOf(q quota, m *nats.Msg) jobKey {
	if OnlyReads(q.verb) {
		return jobKey{quota: q}
	}
	return jobKey{q, m.Header.Get(headerID), sha256.Sum256(m.Data)}
}

// jobFor returns the job of a repeated request, or else a new job. The caller holds s.mu.
func (s *Service) jobFor(key jobKey) *job {
	if key.id == "" {
		return &job{}
	}
	if time.Since(s.swept) > rememberFor {
		s.swept = time.Now()
		maps.DeleteFunc(s.jobs, func(_ jobKey, j *job) bool {
			return j.state != jobRunning && time.Since(j.lastUsed) > rememberFor
		})
	}
	if s.jobs[key] == nil {
		s.jobs[key] = &job{}
	}
	s.jobs[key].lastUsed = time.Now()
	return s.jobs[key]
}

// finish remembers the result of a job, and returns where to send it.
func (s *Service) finish(j *job, reply any, err error) address {
	s.mu.Lock()
	defer s.mu.Unlock()
	j.state, j.reply, j.err, j.lastUsed = jobDone, reply, err, time.Now()
	if err != nil && errorOf(err).Code == CodeUnavailable && !j.effective.Load() {
		j.state = jobOpen
	}
	if errors.Is(err, errCallerGone) {
		j.recorded = false // the history records a retry as a new command
	}
	return j.replyTo
}

// First returns true only once for a request and all its retries. The node uses it to write each command
// to the history once.
func (c Call) First() bool {
	first := !c.job.recorded
	c.job.recorded = true
	return first
}

// TookEffect tells the service that the request now only waits for its result. The service then keeps the
// request if the client falls silent, and never carries it out again.
func (c Call) TookEffect() { c.job.effective.Store(true) }

// NATS does not tell a node when a client ends. So a client sends "waits ID" to the node's ping
// subject again and again, and "left ID" when it gives up.
const (
	callerWaits    = "waits"
	callerLeft     = "left"
	keepaliveEvery = 200 * time.Millisecond
	silenceMax     = 4 * keepaliveEvery
)

var errCallerGone = Errorf(CodeUnavailable, "the request was given up: the caller no longer waits")

// caller is the client that waits for a running request.
type caller struct {
	silence *time.Timer
	cancel  context.CancelCauseFunc
}

func (s *Service) receiveKeepalive(m *nats.Msg) {
	word, id, _ := strings.Cut(string(m.Data), " ")
	if word == callerWaits && m.Reply != "" {
		_ = m.Respond(nil) // see Client.awaitNode
	}
	if c, ok := s.callers.Load(id); ok && word == callerLeft {
		c.(*caller).cancel(errCallerGone)
	} else if ok {
		c.(*caller).silence.Reset(silenceMax)
	}
}

// watchCaller cancels a request when its client has gone. Missing keepalives cancel the request only
// while the node can't write to the store. If the node can write, the command is stored already, and a
// slow network must not cancel the wait for the result. Nor do they cancel a request that has taken effect.
func (s *Service) watchCaller(ctx context.Context, j *job, id string, cancel context.CancelCauseFunc) {
	c := &caller{time.NewTimer(silenceMax), cancel}
	s.callers.Store(id, c)
	go func() {
		defer s.callers.CompareAndDelete(id, c)
		for async.Receive(ctx, c.silence.C) {
			c.silence.Reset(keepaliveEvery)
			if !j.effective.Load() && !s.opts.CanWrite() {
				cancel(errCallerGone)
			}
		}
	}()
}
