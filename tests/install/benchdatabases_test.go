//go:build linux

package install

// What does a busy database cost in each round, at a power loss, and in a move?

import (
	"flag"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/tests/internal/rig"
)

var databaseSizes = flag.String("databases", "", "measure copies of busy databases with these sizes in GB, such as 0.3,2,8")

// busyDatabase is a bank to which testdata/writer.py commits instead.
type busyDatabase struct {
	bank
	title     string
	gigabytes float64
}

func TestBenchCopiesDatabases(t *testing.T) {
	if *databaseSizes == "" {
		t.Skip("SKIPPED: measures for minutes: make bench-copies")
	}
	sqlite := bank{kind: "sqlite", apps: []bankApp{{"sqlite", "unit: writer.service, data: /srv/db", "/srv/db"}}, prepare: "mkdir /srv/db"}
	postgres := postgresBank(t)
	postgres.apps[0].keys = strings.TrimSuffix(postgres.apps[0].keys, ", "+onAllNodes)
	var cases []busyDatabase
	for text := range strings.SplitSeq(*databaseSizes, ",") {
		size, err := strconv.ParseFloat(text, 64)
		if err != nil || size <= 0 {
			t.Fatalf("-databases has %q, which is no size", text)
		}
		cases = append(cases, busyDatabase{postgres, "PostgreSQL", size}, busyDatabase{sqlite, "SQLite", size})
	}
	var rows [][]string
	for _, db := range cases {
		t.Run(fmt.Sprint(db.title, "-", db.gigabytes), func(t *testing.T) { rows = append(rows, db.measure(t)) })
	}
	publish(t, "databases", len(cases), rows,
		"database", "GB", "pause, s", "processor for a round and a GB, s", "plain rsync", "oldest copy, s", "one run of plain rsync, s", "down in a move, s")
}

func (db busyDatabase) measure(t *testing.T) []string {
	c := bootCluster(t, "")
	c.ownDisks(t, fmt.Sprint(int64(6e9+4e9*db.gigabytes)), "--direct-io=on")
	db.fill(t, c)
	plainTime, plainCPU := db.timePlainRsync(t, c)

	c.startEmpty(t, 0)
	pause := time.Second * time.Duration(1+db.gigabytes/2.5)
	every := max(10*time.Second, 4*pause) // regent refuses a pause of more than a quarter of the time
	app := fmt.Sprintf("  %s: {%s, copy_every: %v, copy_pause: %v, nodes: [regent@a, regent@b], nats: false}\n", db.name(), db.apps[0].keys, every, pause)
	c.a.run(t, "sudo regent apply --yes --data-from "+db.name()+"=a /dev/stdin || true", benchHead, app) // the first copy may outlast its wait
	const warmUps, rounds = 3, 3
	for range warmUps { // the shadow and the spares are made
		db.awaitInstant(t, c.b)
	}
	const node = "system.slice/regent.service"
	before := c.a.processorTime(node) + c.b.processorTime(node)
	var oldest time.Duration
	for range rounds {
		oldest = max(oldest, db.awaitInstant(t, c.b))
	}
	used := (c.a.processorTime(node) + c.b.processorTime(node) - before) / rounds
	lastPause := c.a.asRoot(t, `regent status --json | grep -o '"pause": *"[^"]*' | head -n 1 | cut -d\" -f4`)
	stood, err := time.ParseDuration(lastPause)
	rig.Check(t, err)

	c.a.asRoot(t, "systemd-run regent takeover "+db.name()+" --to regent@b --timeout 10m")
	awaitLong(t, "a commit on b", func() bool { return numberAfter(c.b.path("/var/log/commits"), "") > 0 })
	stopped, err := strconv.ParseFloat(c.a.run(t, "tail -n 1 /var/log/commits"), 64)
	rig.Check(t, err)
	down := (numberAfter(c.b.path("/var/log/commits"), "") - stopped) / 1000
	t.Log(c.b.asRoot(t, "regent events --last 8"))

	row := []string{db.title, fmt.Sprint(db.gigabytes), fmt.Sprintf("%.2f", stood.Seconds())}
	for _, seconds := range []float64{used.Seconds() / db.gigabytes, plainCPU.Seconds() / db.gigabytes, oldest.Seconds(), plainTime.Seconds(), down} {
		row = append(row, fmt.Sprintf("%.1f", seconds))
	}
	return row
}

// fill makes the database on a. The writer of PostgreSQL waits on each machine for its server.
func (db busyDatabase) fill(t *testing.T, c *cluster) {
	const rowSize = 2048
	writer := func(action string) string {
		return fmt.Sprintf("/usr/bin/python3 /usr/local/bin/writer.py %s %s %.0f", db.kind, action, db.gigabytes*1e9/rowSize)
	}
	settings := ""
	if db.client {
		settings = `User=postgres\nRestart=always\nRestartSec=0.1\n`
	}
	for _, m := range []*machine{c.a, c.b} {
		m.asRoot(t, db.prepare+`
			systemd-tmpfiles --create --prefix=/run/postgresql
			install -m 644 /src/tests/install/testdata/writer.py /usr/local/bin; install -m 666 /dev/null /var/log/commits
			printf '[Unit]\nStartLimitIntervalSec=0\n[Service]\nExecStart=`+writer("run")+`\n`+settings+`' >/etc/systemd/system/writer.service
			systemctl daemon-reload`)
	}
	fill := writer("fill")
	if db.client { // the table needs no log
		cluster := "pg_ctlcluster " + strings.TrimSuffix(strings.TrimPrefix(db.unit, "postgresql@"), ".service")
		fill = fmt.Sprintf(`%s start -o "-c wal_level=minimal -c max_wal_senders=0"; runuser -u postgres -- %s; %[1]s stop`, cluster, fill)
	}
	c.a.runLong(t, fill+"; sync -f /srv")
}

// runLong has patience for gigabytes.
func (m *machine) runLong(t *testing.T, script string) {
	m.run(t, "sudo sh -ec 'cat >/run/long.sh; rm -f /run/long.result'", script)
	m.asRoot(t, `systemd-run --slice=long sh -c 'sh -e /run/long.sh >/run/long.log 2>&1; echo $? >/run/long.next; mv /run/long.next /run/long.result'`)
	awaitLong(t, script, func() bool { return !disk.Missing(m.path("/run/long.result")) })
	m.asRoot(t, "cat /run/long.log; grep -qx 0 /run/long.result")
}

// timePlainRsync measures a later run, which neither encrypts nor gets an instant.
func (db busyDatabase) timePlainRsync(t *testing.T, c *cluster) (took, processor time.Duration) {
	const fetch = "rsync -aHAXS --delete rsync://10.0.0.1/db/ /srv/plain || [ $? = 24 ]; sync -f /srv" // files may vanish
	c.a.asRoot(t, `printf '[db]\npath = `+db.apps[0].dir+`\nuid = root\n' >/etc/rsyncd.conf; systemd-run --slice=long rsync --daemon --no-detach
		systemctl start `+db.unit+` writer`)
	awaitLong(t, "a commit on a", func() bool { return numberAfter(c.a.path("/var/log/commits"), "") > 0 })
	c.b.runLong(t, fetch)
	time.Sleep(10 * time.Second)
	before := c.a.processorTime("long.slice") + c.b.processorTime("long.slice")
	began := time.Now()
	c.b.runLong(t, fetch)
	took = time.Since(began)
	processor = c.a.processorTime("long.slice") + c.b.processorTime("long.slice") - before
	c.b.runLong(t, "rm -r /srv/plain; fstrim /srv")
	if db.client {
		c.b.asRoot(t, "systemctl start writer")
	}
	return took, processor
}

func (m *machine) processorTime(cgroup string) time.Duration {
	return time.Duration(numberAfter(m.cgroup+"/"+cgroup+"/cpu.stat", "usage_usec")) * time.Microsecond
}

// awaitInstant waits for the next one, and returns how old the copy before it has become.
func (db busyDatabase) awaitInstant(t *testing.T, m *machine) time.Duration {
	var old appdata.Stamp
	awaitLong(t, "a copy", func() (ok bool) {
		old, ok = db.stampOn(m)
		return ok
	})
	awaitLong(t, "a new instant", func() bool {
		next, ok := db.stampOn(m)
		return ok && next.Instant && next.Time != old.Time
	})
	age := time.Since(old.Time.UTC())
	t.Logf("a copy has become %v old", rounded(age))
	return age
}
