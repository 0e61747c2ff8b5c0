//go:build linux

package install

import (
	"flag"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/internal/testkit/promise"
	"github.com/regent/regent/internal/testkit/wait"
)

var copySamples = flag.Int("copy-samples", 0, "open so many copies of each database under each load; 0: a short test of SQLite alone")

// TestCopiesOfDatabases opens the copies of databases that commit side by side. Then it cuts the power of their owner.
func TestCopiesOfDatabases(t *testing.T) {
	t.Parallel()
	c := bootCluster(t, "")
	disks := c.ownDisks(t, "6G")
	banks, loads, samples := []bank{sqliteBank("journal", "delete"), groupBank()}, []string{"heavy"}, 2
	if *copySamples > 0 {
		c.addSysVUnit(t, "slapd.service")
		banks = append(banks, composeBank(t), postgresBank(t), gitBank(),
			unitBank("mariadb", "mariadb.service", "/var/lib/mysql", "/var/lib/mysql"),
			unitBank("slapd", "slapd.service", "/var/lib/ldap", "/var/lib/ldap"))
		loads, samples = []string{"light", "heavy"}, *copySamples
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
				t.Run(step+"/"+b.name(), func(t *testing.T) { do(t, b, acknowledged[b.name()]) })
			})
		}
		running.Wait()
	}

	for _, load := range loads {
		c.a.asRoot(t, "touch "+bankNotes+load)
		before := c.a.pauses(t)
		sideBySide(load, func(t *testing.T, b bank, acknowledged *commits) { c.openCopies(t, b, acknowledged, samples) })
		t.Logf("the pauses under a %s load:%s", load, describePauses(before, c.a.pauses(t)))
	}

	c.a.checkJournal(t)
	c.a.shutDown(t, "/srv", disks[c.a], func() { cutA(t, c) })
	c.a.signal(t, syscall.SIGKILL)
	cut := time.Now()
	sideBySide("failover", func(t *testing.T, b bank, acknowledged *commits) {
		first := c.firstCommitOnStandby(t, b)
		lost, span := acknowledged.after(t, first.n-1), time.Duration(0)
		if len(lost) > 0 {
			span = cut.Sub(lost[0].at)
		}
		if first.n <= acknowledged.all(t)[0].n {
			promise.Broken(t, "%s has begun again with commit %d", b.name(), first.n)
		}
		t.Logf("commits again after %v; has lost %d commits of the last %v", rounded(first.at.Sub(cut)), len(lost), rounded(span))
	})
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
		samples-bad, bad, blurred, float64(len(since))/time.Since(began).Seconds(), rounded(longest))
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
	b := sqliteBank("shop", "wal")
	c.startBanks(t, b)
	acknowledged := b.commitsOn(t, c.a)
	c.a.asRoot(t, "touch "+bankNotes+"heavy; systemd-run --unit=outsider --nice=-10 sh -c 'i=0; while :; do i=$((i+1)); echo $i 1<>"+file+"; done'")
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
