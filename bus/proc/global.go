package proc

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/bus"
)

// Holder is the process that has a global name. The zero PID means nobody. Epoch grows with every
// registration and stays when the name is released. So a database can use Epoch to refuse writes from an
// earlier holder.
type Holder struct {
	PID      PID
	Epoch    uint64
	Floor    uint64 // the next epoch must be above this one too: the store has lost data
	Since    uint64 // a revision at which this run of the holder's node was known to be alive
	Revision uint64 // revision of the record; 0: no record
}

// Names stores global names. It changes them by compare-and-set.
type Names interface {
	// Read returns the current holder.
	Read(ctx context.Context, name string) (Holder, error)

	// Write stores h if the revision of the record is still h.Revision. It sets Since, and reports
	// whether it has stored h. After ErrNoSession nothing was written. After any other error the
	// outcome is unknown.
	Write(ctx context.Context, name string, h Holder) (bool, error)

	// Ended reports whether the holder's node has certainly ended or restarted.
	Ended(ctx context.Context, h Holder) (bool, error)
}

// ErrNoSession means that the node has no session at the moment. Without a session nobody could prove later
// that this run of the node has ended.
var ErrNoSession = errors.New("the node has no session")

// ErrNoNames means that this node has no store for global names.
var ErrNoNames = errors.New("this node does not support global names")

// ErrUnknownOutcome means that a write of a global name got no answer, and reading it failed too. The name
// may have been written or not.
var ErrUnknownOutcome = errors.New("outcome unknown")

// RegisterGlobal gives the process a name in the whole cluster and returns the epoch of the
// registration (OTP: global:register_name/2). It can take the name from a process that has ended,
// and from a node that has provably ended. A node that is only silent keeps its names.
//
// Errors: ErrName, ErrNameTaken, ErrNoNames, ErrNoSession, ErrUnknownOutcome, the cause of ctx.
func (p *Self) RegisterGlobal(ctx context.Context, name string) (epoch uint64, err error) {
	for {
		h, err := p.s.readGlobal(ctx, name)
		if err != nil {
			return 0, err
		}
		if h.PID == p.pid {
			return p.releaseGlobalOnExit(name, h.Epoch)
		}
		if free, err := p.s.isFree(ctx, h); err != nil {
			return 0, fmt.Errorf("check whether %s is alive: %w", h.PID, err)
		} else if !free {
			return 0, fmt.Errorf("%w: %s, by %s", ErrNameTaken, name, h.PID)
		}
		h.PID, h.Epoch = p.pid, max(h.Epoch, h.Floor)+1
		if written, err := p.s.writeGlobal(ctx, name, h); err != nil {
			return 0, err
		} else if written {
			return p.releaseGlobalOnExit(name, h.Epoch)
		}
	}
}

// releaseGlobalOnExit makes sure that the name is released when the process ends. It locks System.mu.
func (p *Self) releaseGlobalOnExit(name string, epoch uint64) (uint64, error) {
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	if !slices.Contains(p.globals, name) {
		p.globals = append(p.globals, name)
	}
	if p.ended {
		p.releaseGlobals()
		return 0, context.Cause(p.ctx)
	}
	return epoch, nil
}

// isFree reports whether a name has no holder, or it is proved that the holder has ended.
func (s *System) isFree(ctx context.Context, h Holder) (free bool, err error) {
	if h.PID.IsZero() {
		return true, nil
	}
	if h.PID.Node == s.Node() {
		s.locked(func() { free = h.PID.RunID != s.RunID() || s.procs[h.PID.Serial] == nil })
		return free, nil
	}
	if ended, err := s.opts.Names.Ended(ctx, h); err != nil || ended {
		return ended, err
	}
	// Ask the holder's node by monitoring the process. A Down with the reason NoProc proves that the
	// process has ended. Any other result leaves the name taken.
	answer := make(chan Message, 1)
	_, err = s.Go(func(_ context.Context, self *Self) error {
		self.Monitor(ctx, h.PID)
		ctx, cancel := context.WithTimeout(ctx, s.currentTickTime())
		defer cancel()
		m, err := self.Receive(ctx)
		answer <- m
		return err
	})
	if err != nil {
		return false, err
	}
	down, _ := (<-answer).(Down)
	return down.Reason == NoProc, nil
}

// UnregisterGlobal gives up a global name (OTP: global:unregister_name/1).
func (p *Self) UnregisterGlobal(ctx context.Context, name string) error {
	for {
		h, err := p.s.readGlobal(ctx, name)
		if err != nil || h.PID != p.pid {
			return err
		}
		h.PID = PID{}
		if written, err := p.s.writeGlobal(ctx, name, h); err != nil || written {
			return err
		}
	}
}

// releaseGlobals gives up the names of an ended process in the background. If that fails, others
// can still take the names, because they see that the process has ended.
func (p *Self) releaseGlobals() {
	for _, name := range p.globals {
		p.s.work.Go(func() {
			ctx, cancel := context.WithTimeout(p.s.ctx, 10*time.Second)
			defer cancel()
			if err := p.UnregisterGlobal(ctx, name); err != nil {
				p.s.opts.Logger.Debug("can't release a global name", "name", name, "err", err)
			}
		})
	}
	p.globals = nil
}

// WhereisGlobal returns the process with a global name (OTP: global:whereis_name/1). The process
// may have ended since. Errors: ErrName, ErrNotRegistered, ErrNoNames, and those of the store.
func (s *System) WhereisGlobal(ctx context.Context, name string) (PID, error) {
	h, err := s.readGlobal(ctx, name)
	if err == nil && h.PID.IsZero() {
		err = fmt.Errorf("%w: global name %s", ErrNotRegistered, name)
	}
	return h.PID, err
}

func (s *System) readGlobal(ctx context.Context, name string) (Holder, error) {
	if err := CheckName(name); err != nil {
		return Holder{}, err
	} else if s.opts.Names == nil {
		return Holder{}, ErrNoNames
	}
	h, err := s.opts.Names.Read(ctx, name)
	if err != nil {
		return Holder{}, fmt.Errorf("global name %s: %w", name, err)
	}
	return h, nil
}

// writeGlobal repeats a write until it gets an answer or the record has changed. That is safe: all
// attempts expect the same revision, so at most one succeeds. If the result is false, read the
// record again: an earlier attempt may have written it.
func (s *System) writeGlobal(ctx context.Context, name string, h Holder) (bool, error) {
	for {
		written, err := s.opts.Names.Write(ctx, name, h)
		if err == nil {
			return written, nil
		}
		if errors.Is(err, ErrNoSession) {
			return false, fmt.Errorf("global name %s: %w", name, err)
		}
		if now, err := s.opts.Names.Read(ctx, name); err == nil && now.Revision != h.Revision {
			return now.PID == h.PID && now.Epoch == h.Epoch, nil
		}
		if !bus.Sleep(ctx, 100*time.Millisecond) {
			return false, fmt.Errorf("global name %s: %w: %w", name, ErrUnknownOutcome, err)
		}
	}
}
