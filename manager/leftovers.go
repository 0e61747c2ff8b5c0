package manager

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/regent/regent/manager/run/samehost"
	"github.com/regent/regent/manager/run/warden"
	"github.com/regent/regent/policy"
)

// groupsDir, below the data directory, has one file for each run of the node: a list of its process
// groups.
const groupsDir = "groups"

// formerMax is how long processes of an earlier run may take to end after SIGKILL.
const formerMax = 2 * time.Second

// killLeftovers kills the processes that earlier runs of this node have left. They exist if
// the node and its warden were killed together. Other nodes may run these apps by now. If a process
// may belong to an app but killLeftovers is not sure, the node does not start: it could run
// the app a second time.
func killLeftovers(dir, name string, log *slog.Logger) error {
	lists, _ := filepath.Glob(filepath.Join(dir, groupsDir, "*"))
	for _, list := range lists {
		killed, err := samehost.KillPreviousRun(list, name, formerMax)
		if killed > 0 {
			log.Warn("killed processes that were left from before the restart", "processes", killed)
		}
		switch {
		case errors.Is(err, samehost.ErrUnrecognized):
			return fmt.Errorf("processes are left from before the restart of this node; %s lists them: %w", list, err)
		case err != nil && !errors.Is(err, samehost.ErrNoProof):
			log.Error("processes are left from before the restart of this node, and can't be killed", "err", err)
		}
	}
	return nil
}

// removeEarlierRuns removes the process group lists and the cgroups of earlier runs. They prove
// that those runs have ended, and nobody needs this proof once this run has a session.
func (g *guard) removeEarlierRuns() {
	own := g.groups.Path()
	old, _ := filepath.Glob(filepath.Join(filepath.Dir(own), "*"))
	for _, path := range old {
		if path != own {
			warden.RemoveCgroups(samehost.CgroupName(policy.Nonce(filepath.Base(path))))
			_ = os.Remove(path)
		}
	}
}

// prover proves that an earlier run of a node on this host has ended, and kills what its warden has
// left.
type prover struct {
	patience time.Duration // how long a warden may take before this node certifies in its place
	log      *slog.Logger

	mu   sync.Mutex
	dead map[policy.Nonce]time.Time // when this node first saw that an agent was gone
}

func newProver(patience time.Duration, log *slog.Logger) *prover {
	return &prover{patience: patience, log: log, dead: map[policy.Nonce]time.Time{}}
}

func (p *prover) Prove(rec policy.SessionRecord) bool {
	if gone, err := samehost.AgentGone(rec); !gone {
		p.debug(rec, err)
		return false
	}
	scope := p.spare(rec.Agent)
	if _, err := samehost.KillLeftovers(rec, scope); err != nil && !errors.Is(err, samehost.ErrNoProof) {
		p.log.Warn("end leftovers", "node", string(rec.Node), "err", err)
	}
	if scope != samehost.AppsAndStoppedWarden && samehost.WardenAlive(rec) {
		return false
	}
	gone, err := samehost.Prove(rec)
	p.debug(rec, err)
	return gone
}

func (p *prover) debug(rec policy.SessionRecord, err error) {
	if err != nil {
		p.log.Debug("no proof", "node", string(rec.Node), "err", err)
	}
}

// deadMax limits prover.dead. A node asks about only a few runs at a time.
const deadMax = 1000

// spare says what to leave to the warden of a dead agent. The warden needs ten milliseconds to kill
// the apps. If they still run at the next check, 50 ms later, the warden hangs too, and this node
// kills them.
func (p *prover) spare(agent policy.Nonce) samehost.KillScope {
	p.mu.Lock()
	defer p.mu.Unlock()
	first, known := p.dead[agent]
	if !known {
		if len(p.dead) >= deadMax {
			clear(p.dead)
		}
		p.dead[agent] = time.Now()
		return samehost.AppsIfNoWarden
	}
	if time.Since(first) > p.patience {
		return samehost.AppsAndStoppedWarden
	}
	return samehost.AppsOnly
}
