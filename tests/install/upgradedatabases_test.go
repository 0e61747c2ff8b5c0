//go:build linux

package install

import (
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

// TestUpgradeUnderDatabases upgrades a cluster whose databases commit all the time. They move from the oldest of rig.Mates
// to the new version, and back.
func TestUpgradeUnderDatabases(t *testing.T) {
	rig.Slow(t)
	if !*enabled {
		t.Skip("SKIPPED: needs root and the packages: make installation")
	}
	t.Parallel()
	deb := releasedDeb(t, rig.Source(t, rig.Mates[0].Commit))
	c := bootCluster(t, "")
	c.ownDisks(t, "2G")
	for _, m := range c.all {
		m.run(t, "cat >old.deb", deb)
	}
	sqlite, postgres := sqliteBank("shop", "wal"), postgresBank(t)
	sqlite.apps[0].keys += ", database_copies: wait"
	postgres.apps[0].keys += ", database_copies: use"
	banks := []bank{sqlite, postgres}
	c.runBanks(t, "old.deb", banks...)
	commitOn := func(m *machine) {
		t.Helper()
		for _, b := range banks {
			now, acknowledged := time.Now(), b.commitsOn(t, m)
			wait.For(t, b.name()+" commits again on "+m.name, func() bool {
				return slices.ContainsFunc(acknowledged.all(t), func(c commit) bool { return c.at.After(now) })
			})
		}
	}
	commitOn(c.a)
	c.awaitCalm(t)

	c.b.despite(t, electing, "sudo regent drain regent@b --reason upgrade")
	c.b.upgrade(t)
	c.awaitCalm(t)

	c.a.despite(t, electing, "sudo regent drain regent@a --reason upgrade")
	commitOn(c.b)
	c.a.upgrade(t)
	commitOn(c.a)

	for _, b := range banks {
		c.a.despite(t, electing, "sudo regent takeover "+b.name()+" --to regent@c")
	}
	commitOn(c.c)
	c.c.despite(t, electing, "sudo regent drain regent@c --reason upgrade")
	commitOn(c.a)
	c.c.upgrade(t)
	c.awaitCalm(t)

	equal(t, "events", c.events(t, "data_lost"), "")
	for _, b := range banks {
		c.checkNoCommitRepeats(t, b)
		stamp := c.sample(t, b, c.c, time.Now())
		if !stamp.Instant {
			t.Errorf("the copy of %s is no instant: %+v", b.name(), stamp)
		}
		c.isSound(t, b, b.commitsOn(t, c.a), stamp.Time.UTC())
	}
}

// checkNoCommitRepeats finds a loss, because bank.py goes on after the last commit that its database has.
func (c *cluster) checkNoCommitRepeats(t *testing.T, b bank) {
	var all []commit
	for _, m := range c.all {
		all = append(all, b.commitsOn(t, m).all(t)...)
	}
	slices.SortFunc(all, func(x, y commit) int { return x.at.Compare(y.at) })
	for i, next := range all[1:] {
		if next.n <= all[i].n {
			promise.Broken(t, "%s has gone back from commit %d to commit %d", b.name(), all[i].n, next.n)
		}
	}
	t.Logf("%s has made %d commits", b.name(), len(all))
}
