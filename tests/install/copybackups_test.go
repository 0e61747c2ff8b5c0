//go:build linux

package install

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/promise"
)

var backups = flag.Int("backups", 2, "make and restore so many backups of two busy databases")

// pairBank is PostgreSQL, and an app with SQLite that commits the same numbers to both.
func pairBank(t *testing.T) bank {
	b := postgresBank(t)
	server := b.apps[0]
	b.kind, b.client = "pair", false
	b.apps = []bankApp{commandApp("pair", "pair", "with: [postgresql], disposable: /etc/postgresql, takeover: never"), server}
	b.prepare = "chown postgres /srv/pair; [ $(hostname) = a ] || find " + server.dir + " -mindepth 1 -delete"
	return b
}

// TestCopiesAsBackups opens each backup on the hub, and then restores it. Moves and lost machines come between the backups.
func TestCopiesAsBackups(t *testing.T) {
	t.Parallel()
	c := bootCluster(t, "")
	b := pairBank(t).underHeavyLoad()
	c.startBanks(t, b)
	c.hub.asRoot(t, "chown postgres /srv/pair")
	for _, m := range c.all {
		m.asRoot(t, "systemctl enable regent; touch "+bankNotes+"pair.heavy")
	}
	for i := range *backups {
		m := c.all[i%len(c.all)]
		owner := c.ownerOfPair(t)
		acknowledged := owner.lastCommit(t)
		m.run(t, "sudo regent backup --app pair /root/saved")
		for _, app := range b.apps {
			carry(t, m.path("/root/saved"+app.dir), c.hub.path(app.dir))
		}
		n, err := c.audit(b)
		if err != nil || n < acknowledged {
			promise.Broken(t, "backup %d has %d commits, but %d came before it: %v", i, n, acknowledged, err)
			return
		}

		m.run(t, "sudo regent restore --yes --app pair /root/saved")
		// bank.py audits both databases at its start, and then goes on with the next number.
		const firstOfLastRun = `awk '$1 != last + 1 { first = $1 } { last = $1 } END { print "<" first ">" }' ` + bankNotes + "pair"
		owner.awaits(t, firstOfLastRun, fmt.Sprintf("<%d>", n+1))
		t.Logf("backup %d on %s has %d commits, and %s has gone on from there", i, m.name, n, owner.name)
		c.awaitCalm(t)
		m.asRoot(t, "regent aside | awk '/^[0-9a-f]+ +regent@/ { print $1 }' | xargs -r regent aside remove --yes")

		next := c.all[(strings.Index("abc", owner.name)+1)%len(c.all)]
		switch i % 5 {
		case 0:
			m.despite(t, electing, "sudo regent takeover pair --to regent@"+next.name)
		case 3:
			c.withoutPower(t, owner, func(time.Time) {
				next.awaits(t, "sudo regent apps | grep '^pair  *running'", "failover from regent@"+owner.name)
			})
		}
		c.awaitCalm(t)
	}
}

// ownerOfPair waits until the pair commits on a machine.
func (c *cluster) ownerOfPair(t *testing.T) (owner *machine) {
	awaitLong(t, "commits of the pair", func() bool {
		why, _ := c.a.tryAs("root", "regent why pair")
		for _, m := range c.all {
			if strings.HasPrefix(why, "pair runs on regent@"+m.name) {
				owner = m
				before := m.lastCommit(t)
				time.Sleep(500 * time.Millisecond)
				return m.lastCommit(t) > before
			}
		}
		return false
	})
	return owner
}

func (m *machine) lastCommit(t *testing.T) (n int) {
	_, _ = fmt.Sscan(m.run(t, "tail -n 2 "+bankNotes+"pair 2>/dev/null | head -n 1"), &n) // 0: there is none yet
	return n
}
