package proc

import (
	"cmp"
	"context"
	"sync"
)

// scope is a set of processes that end together. Each node that runs some of them has a scope of its own for them.
type scope struct {
	id             uint64 // frame.to of opSpawn and opApply; 0: the processes end only with the node
	life           context.Context
	end            context.CancelFunc
	running        *sync.WaitGroup // functions of processes, and calls that are about to start one
	goneHere, gone chan struct{}
}

// Scope returns the same System, except that the processes that it starts end with ctx, with the reason Shutdown.
// That covers Go, Spawn and Apply, and all that these processes start through their Self. After the end of ctx, these
// calls fail with an *ExitError. A process on another node also ends with its connection, and a scope with its parent.
//
// wait returns when ctx has ended, and the functions of all these processes have returned. It stops waiting for
// another node when the connection or limit ends.
func (s *System) Scope(ctx context.Context) (scoped *System, wait func(limit context.Context)) {
	s.locked(func() { scoped = s.newScope(ctx) })
	return scoped, func(limit context.Context) {
		select {
		case <-scoped.gone:
		case <-limit.Done():
			<-scoped.goneHere
		}
	}
}

func (s *System) newScope(ctx context.Context) *System {
	life, end := context.WithCancel(ctx)
	inner := &System{core: s.core, scope: scope{uint64(s.newRef()), life, end, new(sync.WaitGroup), make(chan struct{}), make(chan struct{})}}
	inner.anonymous, s.loopback.scopes[inner.id] = &Self{s: inner, ctx: s.ctx}, inner
	if s.life.Err() != nil {
		end()
	} else {
		s.running.Go(func() { <-inner.goneHere })
	}
	detach := context.AfterFunc(s.life, end)
	s.work.Go(func() { <-life.Done(); detach(); inner.endScope() })
	return inner
}

// endScope ends the processes here, and then those on other nodes. It locks System.mu.
func (s *System) endScope() {
	s.locked(func() {
		for _, p := range s.procs {
			if p.s == s {
				p.terminate(Shutdown)
			}
		}
	})
	s.running.Wait()
	var answers sync.WaitGroup
	s.mu.Lock()
	delete(s.loopback.scopes, s.id)
	delete(s.loopback.spawnedFor, s.id)
	for _, c := range s.conns {
		if c.spawnedFor[s.id] {
			delete(c.spawnedFor, s.id)
			ref, call := s.newRef(), &call{by: s.anonymous, done: make(chan struct{})}
			c.calls[ref] = call
			c.signal(frame{op: opApply, ref: ref, to: s.id})
			answers.Go(func() { <-call.done })
		}
	}
	s.mu.Unlock()
	close(s.goneHere)
	answers.Wait()
	close(s.gone)
}

// sendCall is like conn.send. It makes sure that no opSpawn or opApply follows the end of its scope. It locks System.mu.
func (s *System) sendCall(ctx context.Context, c *conn, f *frame) error {
	if s.id != 0 && f.op != opCall {
		if s.mu.Lock(); s.life.Err() != nil {
			s.mu.Unlock()
			return &ExitError{Shutdown}
		}
		s.running.Add(1)
		defer s.running.Done()
		f.to, c.spawnedFor[s.id] = s.id, true
		s.mu.Unlock()
	}
	return c.send(ctx, f)
}

// onScoped handles opSpawn and opApply. Without a function, they end the scope, and are answered when it is gone.
func (c *conn) onScoped(f *frame) {
	if f.to != 0 && c.scopes[f.to] == nil {
		c.scopes[f.to] = c.s.newScope(c.s.ctx)
	}
	s, ref := cmp.Or(c.scopes[f.to], c.s), f.ref
	if f.to == 0 || f.name != "" {
		c.onSpawn(s, f)
		return
	}
	delete(c.scopes, f.to)
	s.end()
	go func() { <-s.gone; s.locked(func() { c.signal(frame{op: opReply, ref: ref}) }) }()
}
