package proc

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Holder is the owner of a global name. The zero PID means that nobody owns it. Epoch grows with
// every registration and stays when the name is released. So it can serve as the fencing token of
// the name.
type Holder struct {
	PID      PID
	Epoch    uint64
	Since    uint64 // a revision at which this run of the owner's node was known to be alive
	Revision uint64 // revision of the record; 0: no record
}

// Names stores global names. It changes them by compare-and-set.
type Names interface {
	// Read returns the current owner.
	Read(ctx context.Context, name string) (Holder, error)

	// Write stores h if the revision of the record is still h.Revision. It sets Since, and reports
	// whether it has stored h. After ErrNoSession nothing was written. After any other error the
	// outcome is unknown.
	Write(ctx context.Context, name string, h Holder) (bool, error)

	// Ended reports whether it is proved that this run of the owner's node has ended.
	Ended(ctx context.Context, h Holder) (bool, error)
}

// ErrNoSession: the node has no session at the moment. Without a session nobody could prove later
// that this run of the node has ended.
var ErrNoSession = errors.New("the node has no session")

// ErrNoNames: this system stores no global names.
var ErrNoNames = errors.New("no global names here")

// ErrUnknownOutcome: a write of a global name got no answer, and reading it failed too. The name
// may have been written or not.
var ErrUnknownOutcome = errors.New("outcome unknown")

// RegisterGlobal gives the process a name in the whole cluster and returns the epoch of the
// registration (OTP: global:register_name/2). It can take the name from a process that has ended,
// and from a node that has provably ended. A node that is only silent keeps its names.
//
// Errors: ErrName, ErrNameTaken, ErrNoNames, ErrNoSession, ErrUnknownOutcome, the cause of ctx.
func (p *Self) RegisterGlobal(ctx context.Context, name string) (epoch uint64, err error) {
	if err := CheckName(name); err != nil {
		return 0, err
	}
	if p.s.store == nil {
		return 0, ErrNoNames
	}
	for {
		h, err := p.s.store.Read(ctx, name)
		if err != nil {
			return 0, fmt.Errorf("global name %s: %w", name, err)
		}
		if h.PID == p.p.pid {
			return h.Epoch, nil
		}
		if !h.PID.IsZero() {
			alive, err := p.s.mayBeAlive(ctx, h)
			if err != nil {
				return 0, err
			}
			if alive {
				return 0, fmt.Errorf("%w: %s, by %s", ErrNameTaken, name, h.PID)
			}
		}
		h.PID, h.Epoch = p.p.pid, h.Epoch+1
		won, err := p.s.write(ctx, name, h)
		if err != nil {
			return 0, err
		}
		if won && p.s.addGlobal(p.p, name) {
			return h.Epoch, nil
		}
		if won {
			p.s.releaseGlobal(name, p.p.pid)
			return 0, context.Cause(p.p.ctx)
		}
	}
}

// addGlobal stores that p has a global name. It returns false if p has ended.
func (s *System) addGlobal(p *process, name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !p.dead {
		p.globals = append(p.globals, name)
	}
	return !p.dead
}

// write stores h. If the outcome is unknown, it reads the record to find out.
func (s *System) write(ctx context.Context, name string, h Holder) (bool, error) {
	won, err := s.store.Write(ctx, name, h)
	for err != nil {
		if errors.Is(err, ErrNoSession) {
			return false, fmt.Errorf("global name %s: %w", name, err)
		}
		now, readErr := s.store.Read(ctx, name)
		if readErr == nil && now.Revision != h.Revision {
			return now.PID == h.PID && now.Epoch == h.Epoch, nil
		}
		// The write was not done yet, but may still be done. So repeat it at the same revision:
		// only one of the two writes can succeed, and both store the same value.
		select {
		case <-time.After(writeAgain):
		case <-ctx.Done():
			return false, fmt.Errorf("global name %s: %w: %w", name, ErrUnknownOutcome, err)
		}
		won, err = s.store.Write(ctx, name, h)
		if err == nil && !won {
			if now, readErr := s.store.Read(ctx, name); readErr == nil {
				return now.PID == h.PID && now.Epoch == h.Epoch, nil
			}
		}
	}
	return won, nil
}

const writeAgain = 100 * time.Millisecond

// mayBeAlive reports whether a process may still be alive. It returns false only with proof.
func (s *System) mayBeAlive(ctx context.Context, h Holder) (bool, error) {
	pid := h.PID
	if pid.Node == s.self {
		return pid.RunID == s.runID && s.processOf(pid.Serial, "") != nil, nil
	}
	ended, err := s.store.Ended(ctx, h)
	if err != nil {
		return true, fmt.Errorf("is %s alive: %w", pid, err)
	}
	if ended {
		return false, nil
	}
	t, err := s.resolve(ctx, pid)
	if err != nil {
		return true, nil //nolint:nilerr // silence is no proof
	}
	return !t.gone && s.processExists(ctx, t), nil
}

// processExists asks the node of a process whether the process exists. It does so with a short
// monitor.
func (s *System) processExists(ctx context.Context, t target) bool {
	p, err := s.newProcess(Mailbox{})
	if err != nil {
		return true
	}
	defer s.work.Done()
	defer s.terminate(p, Normal)
	ref := s.refs.Add(1)
	if !s.addMonitor(&monitor{ref: ref, by: p, conn: t.conn, target: PID{}}) {
		return true
	}
	t.conn.push(&frame{kind: kindMonitor, ref: ref, to: t.to})
	// If the process doesn't exist, a Down with NoProc arrives within the tick time.
	ctx, cancel := context.WithTimeout(ctx, s.TickTime())
	defer cancel()
	m, err := p.box.pick(ctx, nil)
	down, ok := m.(Down)
	return err != nil || !ok || down.Reason != NoProc
}

// releaseMax is how long a node tries to release a name. After that the name stays, but others can
// take it, because they see that the process has ended.
const releaseMax = 10 * time.Second

// releaseGlobal releases the name of an ended process in the background.
func (s *System) releaseGlobal(name string, pid PID) {
	s.work.Go(func() {
		ctx, cancel := context.WithTimeout(s.ctx, releaseMax)
		defer cancel()
		if err := s.release(ctx, name, pid); err != nil {
			s.log.Debug("global name not given back", "name", name, "err", err)
		}
	})
}

// UnregisterGlobal gives up a global name (OTP: global:unregister_name/1).
func (p *Self) UnregisterGlobal(ctx context.Context, name string) error {
	if p.s.store == nil {
		return ErrNoNames
	}
	return p.s.release(ctx, name, p.p.pid)
}

func (s *System) release(ctx context.Context, name string, pid PID) error {
	for {
		h, err := s.store.Read(ctx, name)
		if err != nil {
			return fmt.Errorf("global name %s: %w", name, err)
		}
		if h.PID != pid {
			return nil
		}
		h.PID = PID{}
		if won, err := s.write(ctx, name, h); err != nil || won {
			return err
		}
	}
}

// WhereisGlobal returns the process with a global name (OTP: global:whereis_name/1). The process
// may have ended since. Errors: ErrNotRegistered, ErrNoNames, errors of reading.
func (s *System) WhereisGlobal(ctx context.Context, name string) (PID, error) {
	if err := CheckName(name); err != nil {
		return PID{}, err
	}
	if s.store == nil {
		return PID{}, ErrNoNames
	}
	h, err := s.store.Read(ctx, name)
	if err != nil {
		return PID{}, fmt.Errorf("global name %s: %w", name, err)
	}
	if h.PID.IsZero() {
		return PID{}, fmt.Errorf("%w: global name %s", ErrNotRegistered, name)
	}
	return h.PID, nil
}
