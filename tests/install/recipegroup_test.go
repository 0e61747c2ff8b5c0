//go:build linux

package install

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
)

const (
	pdnsPackages = "pdns-server pdns-backend-pgsql"
	pdnsZone     = "/api/v1/servers/localhost/zones/example.org."
	askZone      = "curl -fsS -m 5 -H 'X-API-Key: secret' http://10.0.0.9" + pdnsZone
	pdnsSQL      = "sudo -iu postgres psql -At pdns -c "
)

// slowUnits makes three members slow to start while the file /run/slow exists. Prometheus then outlasts two copies.
const slowUnits = `slow() {
		mkdir -p /etc/systemd/system/$1.service.d
		printf '[Service]\nExecStartPre=/bin/sh -c "[ ! -e /run/slow ] || sleep %s"\n' $2 >/etc/systemd/system/$1.service.d/slow.conf
	}
	slow ` + postgresUnit + ` 8; slow pdns 8; slow prometheus 22; systemctl daemon-reload
	`

// A record is a name in a zone. It goes through nginx and the API of PowerDNS into PostgreSQL.
func init() {
	addRecipe("A proxy, two apps and a database", recipeRow{
		packages: pdnsPackages + " prometheus", units: "nginx postgresql " + postgresUnit + " prometheus", program: "postgres",
		lease: "10s", choices: "--data-from postgresql=a",
		install: slowUnits + freshPostgres + `
			systemctl enable pdns # it can't start without a database`,
		before: `sudo -iu postgres psql -c 'create user pdns' -c 'create database pdns owner pdns'
			sudo -u pdns psql -q pdns </usr/share/pdns-backend-pgsql/schema/schema.pgsql.sql
			printf '%s\n' launch=gpgsql gpgsql-dbname=pdns gpgsql-user=pdns api=yes api-key=secret >/etc/powerdns/pdns.d/site.conf
			sudo -u pdns pdnsutil create-zone example.org
			sudo -u pdns pdnsutil add-record example.org host-0 A 10.1.0.1
			systemctl start pdns
			echo 'server {
				listen 80 default_server; root /var/www/html; index index.nginx-debian.html;
				location /api/ { proxy_pass http://127.0.0.1:8081; }
				location /prometheus/ { proxy_pass http://127.0.0.1:9090/; }
			}' >/etc/nginx/sites-available/default
			systemctl reload nginx`,
		write: askZone + ` -X PATCH -d '{"rrsets": [{"name": "host-'$N'.example.org.", "type": "A", "ttl": 60,
			"changetype": "REPLACE", "records": [{"content": "10.1.0.1", "disabled": false}]}]}'`,
		read:    askZone + ` >zone; grep -o 'host-[0-9]*' zone | cut -d - -f 2`,
		onStart: handleMembersApart,
	})
}

// groupTrial takes the steps of the recipe with a group.
type groupTrial struct{ *recipeTrial }

func handleMembersApart(t *testing.T, r *recipeTrial) {
	g := groupTrial{r}
	equal(t, "the steps", fmt.Sprintf("%q", slices.Sorted(maps.Keys(g.steps))), `["Patch all machines" "Restore a dump" "Upgrade one app"]`)
	g.forbidFailedCopies(t, func() {
		g.behindProxy(t, "the restore", g.restore)
		g.behindProxy(t, "the upgrade", g.upgrade)
		g.behindProxy(t, "the crash", g.crash)
		g.moveWithStoppedMember(t)
		g.moveSlowly(t)
	})
	g.patch(t)
}

// take runs a step line by line.
func (g groupTrial) take(t *testing.T, heading string) {
	for _, c := range g.steps[heading] {
		for _, m := range g.machinesOf(c) {
			for line := range strings.SplitSeq(strings.TrimSpace(c.script), "\n") {
				g.typeLine(t, m, strings.ReplaceAll(line, "NODE", "regent@"+m.name))
			}
		}
	}
}

func (g groupTrial) typeLine(t *testing.T, m *machine, line string) {
	switch {
	case line == "sudo systemctl reboot":
		m.reboot(t, func() { _, _ = m.try(line) }, func() {})
		m.awaits(t, "sudo regent status", "quorum ok")
	case line == "sudo regent status --check":
		m.awaits(t, line, "all is well")
	case strings.HasPrefix(line, "sudo apt-get "):
		m.run(t, line)
	default:
		t.Logf("%s$ %s\n%s", m.name, line, m.despite(t, electing, line))
	}
	if strings.Contains(line, "regent stop") {
		g.staysWellWithoutPdns(t)
	}
}

// staysWellWithoutPdns runs the check until both standbys have a new copy.
func (g groupTrial) staysWellWithoutPdns(t *testing.T) {
	t.Helper()
	stopped := time.Now()
	stop := repeat(time.Second, func() {
		if out, err := g.c.tryAs("root", "regent status --check"); err != nil {
			t.Errorf("the check fails while pdns is stopped:\n%s", out)
		}
	})
	defer stop()
	for _, m := range g.all {
		m.asRoot(t, "systemctl restart pdns") // as many packages do in an upgrade
	}
	g.awaitCopiesAfter(t, stopped)
	if found := copies("pdns_server", g.all); len(found) > 0 {
		t.Fatalf("the stopped pdns runs on %s", found[0].name)
	}
}

var failedCopy = regexp.MustCompile(`(?i)cop(y|ies) [^\n]*to regent@\w (fail|has failed)`)

// forbidFailedCopies reads the status while work() runs.
func (g groupTrial) forbidFailedCopies(t *testing.T, work func()) {
	stop := repeat(time.Second, func() {
		if out, _ := g.c.tryAs("root", "regent status"); failedCopy.MatchString(out) {
			t.Errorf("a copy fails:\n%s", out)
		}
	})
	defer stop()
	work()
}

// behindProxy runs work(), which must interrupt pdns and nothing else.
func (g groupTrial) behindProxy(t *testing.T, what string, work func(*testing.T)) {
	const processes = "systemctl show --value -p MainPID nginx prometheus " + postgresUnit
	before := g.a.asRoot(t, processes)
	answers := askProxy(t, g.hub, func() {
		work(t)
		g.a.awaits(t, "sudo regent status --check", "all is well")
		g.hasAllRecords(t, what)
	})
	t.Logf("during %s, the client has got %v", what, answers)
	for answer, count := range answers {
		if answer != "200 OK" && answer != "502 Bad Gateway" {
			t.Errorf("during %s, %d requests have failed: %s", what, count, answer)
		}
	}
	equal(t, "the processes of the other members after "+what, g.a.asRoot(t, processes), before)
}

// restore brings back a name that only the dump has.
func (g groupTrial) restore(t *testing.T) {
	g.a.asRoot(t, "sudo -u pdns pdnsutil add-record example.org restored A 10.1.0.1")
	dumped := time.Now()
	g.a.run(t, "sudo -iu postgres pg_dump -Fc pdns >pdns.dump")
	equal(t, "the mistake", g.a.run(t, pdnsSQL+`"delete from records where name = 'restored.example.org'"`), "DELETE 1")
	g.take(t, "Restore a dump")
	g.hasRestoredName(t)
	g.records.forget(slices.DeleteFunc(g.missingRecords(t), func(r record) bool { return r.acknowledged.Before(dumped) }))
}

func (g groupTrial) hasRestoredName(t *testing.T) {
	t.Helper()
	g.hub.awaits(t, askZone, "restored.example.org.")
}

func (g groupTrial) upgrade(t *testing.T) {
	g.withNewPackages(t, "+upgrade", func() { g.take(t, "Upgrade one app") })
}

// publishDebs gives the packages in $packages a higher version, and makes them the only ones that apt knows.
const publishDebs = `version=$(dpkg-query -W -f '${Version}' pdns-server)
	mkdir -p /srv/mirror; cd /srv/mirror; rm -f *
	for p in $packages; do
		sed -i "s/$version/&$suffix/" /root/debs/$p/DEBIAN/control
		dpkg-deb -Znone --build /root/debs/$p $p.deb; cp $p.deb /root/debs
		{ dpkg-deb -f $p.deb; printf 'Filename: ./%s\nSize: %s\nSHA256: %.64s\n\n' $p.deb $(stat -c %s $p.deb) "$(sha256sum $p.deb)"; } >>Packages
	done
	rm -rf /etc/apt/sources.list.d/* /etc/apt/apt.conf.d/*
	echo 'deb [trusted=yes] file:/srv/mirror ./' >/etc/apt/sources.list
	echo 'APT::Get::Assume-Yes "true";' >/etc/apt/apt.conf.d/yes`

// withNewPackages offers a new version of PowerDNS, which install() must bring to all machines.
func (g groupTrial) withNewPackages(t *testing.T, suffix string, install func()) {
	for _, m := range g.all {
		m.patiently(t, "packages='"+pdnsPackages+"' suffix="+suffix+"\n"+repack+"\n"+publishDebs)
	}
	install()
	for _, m := range g.all {
		contains(t, m.run(t, "dpkg-query -W pdns-server"), suffix)
	}
}

func (g groupTrial) crash(t *testing.T) {
	const process = "systemctl show --value -p MainPID pdns"
	old := g.a.asRoot(t, process)
	g.a.asRoot(t, "kill -9 "+old)
	g.a.awaits(t, "sudo "+process+" | grep -vx -e 0 -e "+old, "")
}

func (g groupTrial) moveWithStoppedMember(t *testing.T) {
	g.typeLine(t, g.a, "sudo regent stop pdns")
	g.typeLine(t, g.a, "sudo regent takeover nginx --to regent@b")
	g.servesOn(t, g.b)
	g.b.awaits(t, "sudo regent status --check", "all is well")
	g.staysWellWithoutPdns(t)
	g.typeLine(t, g.b, "sudo regent start pdns")
	g.hasRestoredName(t)
	g.hasAllRecords(t, "the move with a stopped member")
}

// moveSlowly takes the group back to a. It judges only the order of the starts, because the times depend on the load.
func (g groupTrial) moveSlowly(t *testing.T) {
	g.a.asRoot(t, "touch /run/slow")
	begun := time.Now()
	t.Log(g.a.patiently(t, "regent takeover nginx --to regent@a --timeout 5m"))
	g.hub.awaits(t, askZone+" >/dev/null; curl -fsS -m 5 http://10.0.0.9/prometheus/-/ready", "Ready")
	move := time.Since(begun)
	g.a.asRoot(t, "rm /run/slow")

	starts, took := map[string]unitSpan{}, map[string]time.Duration{}
	var sum time.Duration
	for _, unit := range []string{"nginx", postgresUnit, "pdns", "prometheus"} {
		stop := g.b.unitSpan(t, unit, "ActiveExit", "InactiveEnter")
		starts[unit] = g.a.unitSpan(t, unit, "InactiveExit", "ActiveEnter")
		took[unit] = rounded(stop.end - stop.begin + starts[unit].end - starts[unit].begin)
		sum += took[unit]
	}
	chain := max(took["nginx"], took[postgresUnit]+took["pdns"], took["prometheus"])
	t.Logf("the move took %v with its copies; the longest chain of needs %v; all members together %v: %v; load %s",
		rounded(move), chain, sum, took, loadAverage(t))
	if starts["pdns"].begin < starts[postgresUnit].end {
		t.Errorf("pdns has started before its database: %v", starts)
	}
	if starts["prometheus"].begin > starts[postgresUnit].end || max(starts["nginx"].begin, starts[postgresUnit].begin) > starts["prometheus"].end {
		t.Errorf("a member has waited for one that it does not need: %v", starts)
	}
	g.awaitCopiesAfter(t, time.Now())
	g.a.awaits(t, "sudo regent status --check", "all is well")
	g.hasAllRecords(t, "the slow move")
}

// unitSpan has two times of the monotonic clock.
type unitSpan struct{ begin, end time.Duration }

// unitSpan returns when a unit has last made two changes of its state, such as "ActiveEnter".
func (m *machine) unitSpan(t *testing.T, unit, begin, end string) unitSpan {
	at := func(change string) time.Duration {
		d, err := time.ParseDuration(m.asRoot(t, "systemctl show --value -p "+change+"TimestampMonotonic "+unit) + "us")
		rig.Check(t, err)
		return d
	}
	return unitSpan{at(begin), at(end)}
}

func (g groupTrial) patch(t *testing.T) {
	var owners []string
	stop := repeat(100*time.Millisecond, func() {
		for _, m := range g.instances() {
			owners = append(owners, m.name)
		}
	})
	defer stop()
	g.withNewPackages(t, "+patch", func() { g.take(t, "Patch all machines") })
	g.servesOn(t, g.a)
	g.hasAllRecords(t, "the patches")
	stop()
	if owners = slices.Compact(owners); len(owners) != 3 {
		t.Errorf("the group must move twice, but has run on %v", owners)
	}
	g.removeSetAside(t)
	g.hasRestoredName(t)
}
