package workload

import (
	"sync"

	"github.com/regent/regent/policy/appdata/trap"
)

// Proofs are shared by all looks at one app, which may run side by side. A nil pointer remembers nothing.
type Proofs struct {
	mu    sync.Mutex
	known trap.Proofs
}

func (p *Proofs) note(s trap.Sight) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.known.Note(s)
}

func (p *Proofs) in(dir string) []string {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.known.In(dir)
}
