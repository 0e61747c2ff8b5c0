//go:build linux

package install

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

var copySamples = flag.Int("copy-samples", 0, "open so many copies of each database under each load; 0: a short test of SQLite alone")

// lossMax is how many seconds of commits a power loss may cost at "copy_every: 5s", on a quiet machine.
const lossMax = 10 * time.Second

// TestCopiesOfDatabases gives each database a heavy load in one subtest, and a light load in another.
// Copies come only every five seconds, so one database at a time would take half an hour. All at once would starve each other.
func TestCopiesOfDatabases(t *testing.T) {
	t.Parallel()
	journal, group := sqliteBank("journal", "delete"), groupBank()
	if *copySamples == 0 {
		tryBanks(t, 2, journal.underHeavyLoad(), group.underHeavyLoad())
		return
	}
	wal, postgres, git := composeBank(t), postgresBank(t), gitBank()
	mariadb := unitBank("mariadb", "mariadb.service", "/var/lib/mysql", "/var/lib/mysql")
	slapd := unitBank("slapd", "slapd.service", "/var/lib/ldap", "/var/lib/ldap")
	t.Run("postgresql,journal", func(t *testing.T) {
		tryBanks(t, *copySamples, postgres.underHeavyLoad(), journal.underHeavyLoad(), slapd, wal)
	})
	t.Run("mariadb,wal", func(t *testing.T) {
		tryBanks(t, *copySamples, mariadb.underHeavyLoad(), wal.underHeavyLoad(), git, journal)
	})
	t.Run("slapd,git", func(t *testing.T) {
		tryBanks(t, *copySamples, slapd.underHeavyLoad(), git.underHeavyLoad(), postgres, mariadb)
	})
	t.Run("group", func(t *testing.T) { tryBanks(t, max(*copySamples/3, 2), group.underHeavyLoad()) })
}

// tryBanks opens the copies of databases that commit side by side. Then it cuts the power of their owner.
func tryBanks(t *testing.T, samples int, banks ...bank) {
	c := bootCluster(t, "")
	disks := c.ownDisks(t, "6G")
	for _, m := range c.all { // otherwise all machines wait for the flushes of one real disk, and a heavy load is weak
		m.asRoot(t, "mount -o remount,nobarrier /srv")
	}
	c.startBanks(t, banks...)
	acknowledged := map[string]*commits{}
	for _, b := range banks {
		acknowledged[b.name()] = b.commitsOn(t, c.a)
	}
	sideBySide := func(step string, do func(*testing.T, bank, *commits)) {
		var running sync.WaitGroup
		for _, b := range banks { // t.Parallel would obey -parallel
			running.Go(func() {
				t.Run(step+"/"+b.name()+"/"+b.load(), func(t *testing.T) { do(t, b, acknowledged[b.name()]) })
			})
		}
		running.Wait()
	}

	before := c.a.pauses(t)
	sideBySide("copies", func(t *testing.T, b bank, acknowledged *commits) { c.openCopies(t, b, acknowledged, samples) })
	t.Logf("the pauses, at the load average %s:%s", loadAverage(t), describePauses(before, c.a.pauses(t)))

	c.a.checkJournal(t)
	cut := c.powerOffA(t, disks[c.a])
	sideBySide("failover", func(t *testing.T, b bank, acknowledged *commits) { c.awaitFailover(t, b, acknowledged, cut) })
}

// TestCopiesLoseFewCommits cuts the power under a database of 30 MB, each time in a later part of the interval.
func TestCopiesLoseFewCommits(t *testing.T) {
	if *copySamples == 0 {
		t.Skip("SKIPPED: needs a quiet machine: make copies")
	}
	for _, phase := range []time.Duration{1000, 3000, 4000, 4500, 4900} {
		phase *= time.Millisecond
		t.Run(phase.String(), func(t *testing.T) {
			c := bootCluster(t, "")
			disks := c.ownDisks(t, "2G")
			b := sqliteBank("large", "wal").underHeavyLoad()
			c.startBanks(t, b)
			acknowledged := b.commitsOn(t, c.a)
			began := time.Now()
			wait.For(t, "b has a copy from under the load", func() bool {
				stamp, ok := b.stampOn(c.b)
				return ok && stamp.Time.UTC().After(began)
			})
			time.Sleep(phase)
			cut := c.powerOffA(t, disks[c.a])
			t.Logf("%.0f commits a second, at the load average %s", acknowledged.rateSince(t, began), loadAverage(t))
			if lost := c.awaitFailover(t, b, acknowledged, cut); lost > lossMax {
				t.Errorf("the power loss has cost %v of commits, want at most %v", lost, lossMax)
			}
		})
	}
}

// powerOffA returns the time at which a is off.
func (c *cluster) powerOffA(t *testing.T, disk loop) time.Time {
	c.a.shutDown(t, "/srv", disk, func() { cutA(t, c) })
	c.a.signal(t, syscall.SIGKILL)
	return time.Now()
}

// awaitFailover returns the time from the first to the last commit that is lost.
func (c *cluster) awaitFailover(t *testing.T, b bank, acknowledged *commits, cut time.Time) (span time.Duration) {
	first := c.firstCommitOnStandby(t, b)
	lost := acknowledged.after(t, first.n-1)
	if len(lost) > 0 {
		span = lost[len(lost)-1].at.Sub(lost[0].at)
	}
	if first.n <= acknowledged.all(t)[0].n {
		promise.Broken(t, "%s has begun again with commit %d", b.name(), first.n)
	}
	t.Logf("commits again after %v; has lost %d commits of %v", rounded(first.at.Sub(cut)), len(lost), rounded(span))
	return span
}

func loadAverage(t *testing.T) string {
	text, err := os.ReadFile("/proc/loadavg")
	rig.Check(t, err)
	return strings.Fields(string(text))[0]
}

func rounded(d time.Duration) time.Duration { return d.Round(time.Millisecond) }

// bucket counts the pauses of an app up to a length in seconds.
type bucket struct {
	upTo  string
	count int
}

var pauseBucket = regexp.MustCompile(`regent_copy_pause_seconds_bucket\{app="(\w+)".*le="(.+?)".*\} (\d+)`)

func (m *machine) pauses(t *testing.T) map[string][]bucket {
	apps := map[string][]bucket{}
	for _, found := range pauseBucket.FindAllStringSubmatch(m.run(t, "busybox wget -qO- http://127.0.0.1:9180/metrics"), -1) {
		count, _ := strconv.Atoi(found[3]) // these are digits
		apps[found[1]] = append(apps[found[1]], bucket{found[2], count})
	}
	return apps
}

func describePauses(before, after map[string][]bucket) (text string) {
	for _, app := range slices.Sorted(maps.Keys(after)) {
		buckets := after[app]
		for i, old := range before[app] {
			buckets[i].count -= old.count
		}
		all := buckets[len(buckets)-1].count
		limitOf := func(count int) string {
			return buckets[slices.IndexFunc(buckets, func(b bucket) bool { return b.count >= count })].upTo
		}
		text += fmt.Sprintf("\n%s: %d, half of them up to %s s, and all up to %s s", app, all, limitOf((all+1)/2), limitOf(all))
	}
	return text
}

// openCopies takes different copies from both standbys in turn.
func (c *cluster) openCopies(t *testing.T, b bank, acknowledged *commits, samples int) {
	began, before := time.Now(), len(acknowledged.all(t))
	last, bad, blurred := began, 0, 0
	for i := range samples {
		standby := []*machine{c.b, c.c}[i%2]
		stamp := c.sample(t, b, standby, last)
		last = stamp.Time.UTC()
		if !stamp.Instant {
			blurred++
		}
		if !c.isSound(t, b, acknowledged, last) {
			t.Logf("that copy is from %s, and has the stamp %+v", standby.name, stamp)
			bad++
		}
	}
	since := acknowledged.all(t)[before-1:]
	if len(since) <= samples {
		t.Fatalf("only %d commits for %d copies", len(since)-1, samples)
	}
	var longest time.Duration
	for i, next := range since[1:] {
		longest = max(longest, next.at.Sub(since[i].at))
	}
	t.Logf("%d good and %d bad copies, of which %d are no instants; %.0f commits a second, at most %v apart",
		samples-bad, bad, blurred, acknowledged.rateSince(t, began), rounded(longest))
}

// isSound also wants each commit in the sample that was acknowledged before the time of its stamp.
func (c *cluster) isSound(t *testing.T, b bank, acknowledged *commits, stamped time.Time) bool {
	t.Helper()
	n, err := c.audit(b)
	if err != nil {
		promise.Broken(t, "a copy of %s is damaged: %v", b.name(), err)
		return false
	}
	if lacks := acknowledged.after(t, n); len(lacks) > 0 && lacks[0].at.Before(stamped) {
		promise.Broken(t, "a copy of %s lacks commit %d, which is %v older than its stamp", b.name(), lacks[0].n, stamped.Sub(lacks[0].at))
		return false
	}
	return true
}

// firstCommitOnStandby shows that the data is sound there, because bank.py audits it first.
func (c *cluster) firstCommitOnStandby(t *testing.T, b bank) commit {
	t.Helper()
	wait.For(t, b.name()+" commits on a standby", func() bool { return b.hasCommitsOn(c.b) || b.hasCommitsOn(c.c) })
	var firsts []commit
	for _, m := range []*machine{c.b, c.c} { // a failback may have followed
		if b.hasCommitsOn(m) {
			firsts = append(firsts, b.commitsOn(t, m).all(t)[0])
		}
	}
	return slices.MinFunc(firsts, func(x, y commit) int { return x.at.Compare(y.at) })
}

// TestCopiesBesideAnOutsider lets a process that no pause stops write to a file beside a database.
func TestCopiesBesideAnOutsider(t *testing.T) {
	if *copySamples == 0 {
		t.Skip("SKIPPED: takes a minute: make copies")
	}
	const file = "/srv/shop/visits"
	c := bootCluster(t, "")
	c.ownDisks(t, "2G")
	b := sqliteBank("shop", "wal").underHeavyLoad()
	c.startBanks(t, b)
	acknowledged := b.commitsOn(t, c.a)
	c.a.asRoot(t, "systemd-run --unit=outsider --nice=-10 sh -c 'i=0; while :; do i=$((i+1)); echo $i 1<>"+file+"; done'")
	c.a.awaits(t, "! sudo regent status --check", file)

	// A pause still succeeds if the outsider gets no processor during it.
	wait.For(t, "b has a copy from three intervals ago", func() bool {
		stamp, ok := b.stampOn(c.b)
		return ok && time.Since(stamp.Time.UTC()) > 15*time.Second
	})
	kept := c.sample(t, b, c.b, time.Time{})
	if !kept.Instant {
		t.Errorf("b has not kept its instant: %+v", kept)
	}
	c.isSound(t, b, acknowledged, kept.Time.UTC())

	c.a.despite(t, electing, "sudo regent takeover shop --to regent@b")
	c.a.asRoot(t, "systemctl stop outsider")
	if lost := acknowledged.after(t, c.firstCommitOnStandby(t, b).n-1); len(lost) > 0 {
		promise.Broken(t, "the takeover has lost %d commits", len(lost))
	}
	c.isSound(t, b, b.commitsOn(t, c.b), c.sample(t, b, c.c, time.Now()).Time.UTC())
}
