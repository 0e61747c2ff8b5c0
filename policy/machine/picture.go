package machine

import (
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// StatusFunc returns a function that makes the Status of this moment, while the machine goes on.
//
// It copies what Status reads and the machine changes in place. Records, specifications and
// heartbeats are shared, because the machine only replaces them.
func (m *Machine) StatusFunc() func() Status {
	self := *m.self
	p := &Machine{
		cfg: m.cfg, now: m.now, born: m.born, longest: m.longest, certsIgnored: m.certsIgnored,
		life: m.life, session: m.session, bucket: m.bucket, self: &self,
		disk:     disk{durable: m.disk.durable, broken: m.disk.broken, since: m.disk.since, open: m.disk.open, asked: m.disk.asked, slow: m.disk.slow},
		spec:     m.spec,
		queue:    queue{took: m.queue.took},
		memberOf: make(map[node.Name]*member, len(m.members)),
	}
	p.spec.req, p.spec.changes, self.req = nil, nil, nil
	members, apps := make([]member, len(m.members)), make([]app, len(m.apps))
	for i, mb := range m.members {
		members[i] = *mb
		p.members = append(p.members, &members[i])
		p.memberOf[mb.name] = &members[i]
	}
	for i, a := range m.apps {
		apps[i] = *a
		if a.run != nil {
			apps[i].run = new(*a.run)
		}
		p.apps = append(p.apps, &apps[i])
	}
	wall := m.cfg.Wall()
	p.cfg.Wall = func() policy.Time { return policy.Time(wall) }
	return p.status
}
