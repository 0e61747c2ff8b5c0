//go:build linux

package install

import (
	"cmp"
	"flag"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/guide"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

var runRecipes = flag.Bool("recipes", false, "run the recipes of docs/recipes.md; needs -install and their packages")

// recipeRow has what the test must know beside the text of a recipe. All scripts run as root.
type recipeRow struct {
	heading       string // for a variant: that of its recipe
	sentence      string // optional: the beginning of a sentence that the variant follows, such as "For Valkey"
	instead, also string // optional: a subheading whose commands replace the recipe's, or follow them

	packages string // Debian's names; a standby installs them again
	units    string // they and the timers of the packages are enabled and run on all machines before regent
	program  string // the name of a process that only one machine may have
	lease    string // optional: a longer one, for a recipe that keeps the processors busy
	choices  string // optional: flags that answer the questions of regent apply

	prepare func(*testing.T, *cluster) // optional; it runs first
	install string                     // on each machine, before the units start: makes what a fresh installation makes, such as keys
	before  string                     // on a, while the service runs: what its admin has done. It must store the record 0.

	write string // on the hub: stores the record $N at 10.0.0.9, and succeeds only if the service has acknowledged that
	read  string // on the hub: prints the numbers of all records between white space. Other words are ignored.

	onStart func(*testing.T, *recipeTrial) // optional; it runs after the first copies, and takes the recipe's steps
	life    string                         // optional, on a standby: ordinary life, beside that in ordinaryLife
	onAside string                         // optional, on a machine that has set files aside: it must succeed
	atLoss  string                         // optional, on a: its last deed before the power loss
	onLoss  func(*testing.T, *cluster)     // optional; it runs while a is off, and the service answers again

	recovery *slowRecovery // optional
}

// recipeRows has a row for each recipe and each variant. A file adds its rows with addRecipe.
var recipeRows = map[string]recipeRow{}

func addRecipe(name string, row recipeRow) {
	row.heading = cmp.Or(row.heading, name)
	recipeRows[name] = row
}

// printed returns the text of the row's recipe.
func (row recipeRow) printed(t *testing.T) printedRecipe {
	var cases []string
	if row.sentence != "" {
		cases = append(cases, row.sentence)
	}
	r := printedRecipes(t, cases...)[row.heading]
	if row.instead != "" {
		r.first = r.steps[row.instead]
	}
	r.first = append(r.first, r.steps[row.also]...)
	return r
}

// TestEachRecipeHasARow needs no machines.
func TestEachRecipeHasARow(t *testing.T) {
	printed := printedRecipes(t)
	taken := map[string]bool{}
	for name, row := range recipeRows {
		if _, found := printed[row.heading]; !found {
			t.Errorf("the row %s has no recipe", name)
		}
		taken[row.instead], taken[row.also] = true, true
	}
	for heading, r := range printed {
		row, found := recipeRows[heading]
		if !found {
			t.Errorf("%s: the recipe has no row", heading)
		}
		for step := range r.steps {
			if !taken[step] && row.onStart == nil {
				t.Errorf("%s: no row takes the step %q", heading, step)
			}
		}
		if r.loss <= r.every {
			t.Errorf("%s: a loss of %v leaves no time for a copy each %v", heading, r.loss, r.every)
		}
	}
}

// TestRecipes follows each recipe of docs/recipes.md as it is printed, while a client writes.
func TestRecipes(t *testing.T) {
	if !*runRecipes {
		t.Skip("SKIPPED: takes minutes for each service: make recipes")
	}
	for _, name := range slices.Sorted(maps.Keys(recipeRows)) {
		t.Run(name, func(t *testing.T) {
			row := recipeRows[name]
			t.Parallel()
			rig.Check(t, os.Mkdir(filepath.Join(t.TempDir(), "../shared"), 0o755)) // see boot.sh
			r := &recipeTrial{cluster: bootCluster(t, row.program), recipeRow: row, printedRecipe: row.printed(t)}
			r.beginWithoutRegent(t)
			r.follow(t)
			if r.onStart != nil {
				r.onStart(t, r)
			}
			r.rehearse(t)
			r.ordinaryLife(t)
			r.recoverInPlace(t)
			r.losePower(t)
		})
	}
}

type recipeTrial struct {
	*cluster
	recipeRow
	printedRecipe
	records *recordWriter
}

// repack makes a deb of each installed package in $packages, because the machines reach no mirror.
const repack = `for p in $packages; do
	mkdir -p /root/debs/$p/DEBIAN; cd /root/debs/$p
	dpkg -L $p | grep ^/ | grep -vxE '/(lib|bin|sbin|\.)' | tar -c --no-recursion --ignore-failed-read -T - | tar -x # these three are links now
	for f in $(dpkg-query --control-list $p) conffiles; do cp -a /var/lib/dpkg/info/$p.$f DEBIAN/$f || [ $f = conffiles ]; done
	dpkg -s $p | sed '/^Status:/d; /^Conffiles:/d; /^ \/etc\//d' >DEBIAN/control
	dpkg-deb -Znone --build . ../$p.deb
done`

// asDebian gives a machine what these services expect of a boot, and lets packages start their services.
const asDebian = `rm -f /usr/sbin/policy-rc.d
ln -s /lib/systemd/system/systemd-tmpfiles-setup.service /lib/systemd/system/dbus.service /etc/systemd/system/multi-user.target.wants
systemd-tmpfiles --create || true
systemctl daemon-reload; systemctl start dbus
`

func (r *recipeTrial) beginWithoutRegent(t *testing.T) {
	if r.prepare != nil {
		r.prepare(t, r.cluster)
	}
	r.b.patiently(t, `packages="`+r.packages+"\"\n"+repack)
	r.recovery.install(t, r.cluster)
	for _, m := range r.all {
		m.patiently(t, asDebian+r.install+"\nsystemctl enable --now "+r.units+" $(dpkg -L "+r.packages+" | grep -o '[^/]*[^@]\\.timer$')")
	}
	r.a.patiently(t, r.before)
	if r.lease != "" {
		r.topLevel = "lease: " + r.lease + "\n"
	}
	r.startEmpty(t, 0)
}

// follow takes the steps with which the page opens, up to the rehearsal.
func (r *recipeTrial) follow(t *testing.T) {
	r.enter(t, r.first)
	r.edit(t, guide.Example{Config: r.config}.AddTo(r.topLevel+benchHead))
	said := r.a.patiently(t, "regent apply cluster.yaml --yes "+r.choices)
	t.Log(said)
	if strings.Contains(said, "recipes.md") {
		t.Error("regent apply names a trap that the recipe should have cured")
	}
	r.enter(t, r.later)
	r.servesOn(t, r.a)
	forbidTwo(t, r.cluster.program, r.instances)
	r.records = startRecords(t, r.hub, r.write)
	r.removeSetAside(t, r.b, r.c)
	r.hasAllRecords(t, "the first start")
}

// instances returns the machines on which a unit or a container has the program.
// It leaves out the node's checks, such as "nginx -t", and the scripts of packages.
func (c *cluster) instances() []*machine {
	return having(c.all, func(m *machine) bool {
		return m.hasSuch(c.program, func(process string) bool {
			cgroup, err := os.ReadFile(process + "/cgroup")
			return err == nil && !outsideOfApps.Match(cgroup) && !m.isFrozen(process)
		})
	})
}

var outsideOfApps = regexp.MustCompile(`(?m)^0::.*/(regent\.service|init\.scope)`)

func (c *cluster) servesOn(t *testing.T, machines ...*machine) {
	t.Helper()
	awaitLong(t, "the only instance on "+machines[0].name, func() bool {
		found := c.instances()
		return len(found) == 1 && slices.Contains(machines, found[0])
	})
}

func (r *recipeTrial) enter(t *testing.T, commands []typed) {
	for _, c := range commands {
		for _, m := range r.machinesOf(c) {
			t.Logf("%s$ %s\n%s", m.name, c.script, m.run(t, c.script))
		}
	}
}

func (r *recipeTrial) machinesOf(c typed) []*machine {
	return having(r.all, func(m *machine) bool {
		return c.where == "all machines" || slices.Contains(strings.Fields(c.where), m.name)
	})
}

// removeSetAside waits until all is well, and removes what is set aside. Only these machines may have done that.
func (r *recipeTrial) removeSetAside(t *testing.T, machines ...*machine) {
	t.Helper()
	wait.Seeing(t, "the check passes", func() (string, bool) {
		out, err := r.a.tryAs("root", "regent status --check")
		return out, err == nil
	})
	list := r.a.asRoot(t, "regent aside")
	t.Log(list)
	for _, found := range setAside.FindAllStringSubmatch(list, -1) {
		i := slices.IndexFunc(machines, func(m *machine) bool { return m.name == found[2] })
		if i < 0 {
			t.Fatalf("%s has set files aside:\n%s", found[2], list)
		}
		machines[i].asRoot(t, r.onAside)
		r.a.asRoot(t, "regent aside remove --yes "+found[1])
	}
}

var setAside = regexp.MustCompile(`(?m)^([0-9a-f]{8}) +regent@(\w) `)

func (r *recipeTrial) rehearse(t *testing.T) {
	out := r.a.patiently(t, "regent rehearse "+r.app+" --yes")
	t.Log(out)
	contains(t, out, "regent@b  passed", "regent@c  passed")
	r.hasAllRecords(t, "the rehearsal")
	equal(t, "events", r.events(t, "data_lost"), "")
}

// chores runs what the packages have for logrotate, cron and timers, and sends a mail as cron does.
const chores = `for f in $(dpkg -L $packages | grep ^/); do case $f in
	/etc/logrotate.d/*) logrotate --force $f || true;; # it may fail to signal a service that does not run
	/etc/cron.daily/*|/etc/cron.weekly/*) $f || true;;
	*/system/*[!@].timer) ! systemctl -q is-active ${f##*/} || systemctl start $(basename $f .timer).service || true;;
esac; done
[ ! -d /var/spool/postfix/maildrop ] || echo 'Subject: Cron' | /usr/sbin/sendmail -i root
`

func (r *recipeTrial) ordinaryLife(t *testing.T) {
	t.Log(r.b.patiently(t, `packages="`+r.packages+"\"\n"+chores+r.life+"\nDEBIAN_FRONTEND=noninteractive "+installDeb+"/root/debs/*.deb"))
	// regent compares the settings every ten seconds, and only a copy finds changes in the data.
	r.awaitCopiesAfter(t, time.Now().Add(10*time.Second))
	r.removeSetAside(t)
	// Such a difference would fail the check only after five minutes.
	if out := r.a.asRoot(t, "regent status"); strings.Contains(out, "after a change on") {
		t.Fatalf("the settings differ:\n%s", out)
	}
	r.hasAllRecords(t, "ordinary life on b")
}

var copyAge = regexp.MustCompile(`the copy on regent@\w is ([\w.]+) old`)

// awaitCopiesAfter returns a time that the copies of both standbys have reached, as the status tells it.
func (r *recipeTrial) awaitCopiesAfter(t *testing.T, after time.Time) (reached time.Time) {
	t.Helper()
	wait.Seeing(t, "both standbys have a new copy", func() (string, bool) {
		time.Sleep(time.Second) // the ages have whole seconds
		asked := time.Now()
		out, _ := r.a.tryAs("root", "regent status | grep -E '^([^ ]+, )*"+r.app+"(, [^ ]+)*: '") // members of a group share a line
		ages := copyAge.FindAllStringSubmatch(out, -1)
		var oldest time.Duration
		for _, found := range ages {
			age, err := time.ParseDuration(found[1])
			rig.Check(t, err)
			oldest = max(oldest, age)
		}
		reached = asked.Add(-oldest - time.Second)
		return out, len(ages) == 2 && reached.After(after)
	})
	return reached
}

// losePower counts the loss from the last copy, because a busy machine makes its copies late.
// So the service may hold back a write for the printed loss, less copy_every.
func (r *recipeTrial) losePower(t *testing.T) {
	heldBack := r.loss - r.every
	r.records.awaitMore(t)
	copied := r.awaitCopiesAfter(t, time.Now().Add(heldBack)) // so that a service that saves only at its stop fails
	r.records.awaitMore(t)
	r.recovery.hold(t, r.b, r.c)
	r.a.asRoot(t, r.atLoss)
	r.withoutPower(t, r.a, func(lost time.Time) {
		r.servesOn(t, r.b, r.c)
		r.recovery.outlast(t, r, r.b, r.c)
		r.records.awaitMore(t)
		missing := r.missingRecords(t)
		if len(missing) > 0 {
			t.Logf("lost %d records of the last %v; load %s", len(missing), rounded(lost.Sub(missing[0].acknowledged)), loadAverage(t))
		}
		for _, record := range missing {
			if record.acknowledged.Before(copied.Add(-heldBack)) || record.begun.After(lost) {
				promise.Broken(t, "the record %d is lost. It is from %v before the power loss, and the copies were at most %v old",
					record.number, lost.Sub(record.acknowledged), lost.Sub(copied))
				break
			}
		}
		r.records.forget(missing)
		if r.onLoss != nil {
			r.onLoss(t, r.cluster)
		}
	})
	r.a.awaits(t, property("StatusText"), "regent@a runs "+r.app)
	r.servesOn(t, r.a)
	r.removeSetAside(t, r.all...)
	r.hasAllRecords(t, "the return of a")
}

func (r *recipeTrial) hasAllRecords(t *testing.T, after string) {
	t.Helper()
	r.records.awaitMore(t)
	if missing := r.missingRecords(t); len(missing) > 0 {
		promise.Broken(t, "after %s, %d records are lost, from %d to %d", after, len(missing), missing[0].number, missing[len(missing)-1].number)
		t.FailNow()
	}
}

func (r *recipeTrial) missingRecords(t *testing.T) []record {
	t.Helper()
	acknowledged := r.records.all()
	var stored []string
	wait.Seeing(t, "the client reads its records", func() (string, bool) {
		out, err := r.hub.tryAs("root", r.read)
		stored = strings.Fields(out)
		return out, err == nil
	})
	return slices.DeleteFunc(acknowledged, func(a record) bool { return slices.Contains(stored, strconv.Itoa(a.number)) })
}

// patiently runs a script as root, and lets it take longer than other commands.
func (m *machine) patiently(t *testing.T, script string) string {
	t.Helper()
	m.run(t, "sudo rm -f /run/script.*; sudo tee /run/script.sh", script)
	m.asRoot(t, "setsid -f sh -c 'sh -e /run/script.sh; echo $? >/run/script.status' >/run/script.log 2>&1")
	var status []byte
	awaitLong(t, m.name+"# "+script, func() bool {
		status, _ = os.ReadFile(m.path("/run/script.status"))
		return len(status) > 0
	})
	out := m.asRoot(t, "cat /run/script.log")
	if string(status) != "0\n" {
		t.Fatalf("%s# %s\n%s\nexit status %s", m.name, script, out, status)
	}
	return out
}
