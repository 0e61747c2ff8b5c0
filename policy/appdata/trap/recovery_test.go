package trap

import (
	"strings"
	"testing"
)

func TestWhatARecoveryLooksLike(t *testing.T) {
	for _, c := range []struct {
		processes string // each is NAME=TITLE
		app       Shape
		want      Recovery
	}{
		{"nginx=nginx: master", Shape{HasData: true}, NoRecovery},
		{"psql=psql -U postgres", Shape{HasData: true}, NoRecovery},
		{"sh=sh|mariadbd=/usr/sbin/mariadbd", Shape{}, MayRecover},
		{"valkey-server=", Shape{}, MayRecover},
		{"beam.smp=", Shape{}, NoRecovery},
		{"beam.smp=", Shape{HasData: true}, MayRecover},
		{"postgres=postgres: 17/main: checkpointer \x00", Shape{}, MayRecover},
		{"postgres=postgres: 17/main: startup shop 10.0.0.7(4711) idle", Shape{}, MayRecover}, // the name of a user
		{"postgres=postgres: 17/main: startup recovering 000000010000000000000003", Shape{}, Recovers},
		{"postgres=postgres: startup \x00\x00", Shape{}, Recovers},
		{"postgres=postgres: startups shop [local] idle", Shape{}, MayRecover},
		{"postgres=postgres: startup recovering 00000001|postgres=postgres: walreceiver streaming 0/3000148", Shape{}, MayRecover},
		{"gunicorn=|mariadbd=", Shape{IsProject: true}, NoRecovery},
		{"gunicorn=|mariadbd=busy", Shape{IsProject: true}, MayRecover},
		{"gunicorn=busy|redis-server=", Shape{IsProject: true}, NoRecovery},
		{"gunicorn=|postgres=postgres: startup ", Shape{IsProject: true}, Recovers},
	} {
		var processes []Process
		for each := range strings.SplitSeq(c.processes, "|") {
			name, title, _ := strings.Cut(each, "=")
			processes = append(processes, Process{name, func() string { return title }, func() bool { return title == "busy" }})
		}
		if got := RecoveryOf(processes, c.app); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestWhichUnitsStartADatabase(t *testing.T) {
	for command, want := range map[string]bool{
		"/usr/bin/pg_ctlcluster --skip-systemctl-redirect 17-main start": true,
		"/usr/pgsql-16/bin/postgres -D ${PGDATA}":                        true,
		"/bin/sh -c set -f; exec /usr/sbin/mariadbd $MYSQLD_OPTS":        true,
		"/usr/libexec/mysqld --basedir=/usr":                             true,
		"/usr/sbin/named -f $OPTIONS":                                    false,
		"/usr/bin/shop --database postgres":                              false,
		"/usr/bin/prometheus-node-exporter":                              false,
		"/usr/bin/shop --config /etc/postgres":                           false,
	} {
		if got := StartsDatabase([][]string{strings.Fields(command)}); got != want {
			t.Errorf("%s: got %v", command, got)
		}
	}
}

func TestWhatFollowsADatabaseIsProtected(t *testing.T) {
	const (
		signal  = "/usr/bin/touch /data/recovery.signal"
		archive = "archive_mode = on\n"
		restore = "restore_command = 'cp /wal/%f %p'\nrecovery_target_timeline = current\n"
		once    = "archive_command = 'test ! -f /wal/%f && cp %p /wal/%f'\n"
		replica = "host replication all 10.0.0.7/32 scram-sha-256\n"
	)
	for _, c := range []struct{ settings, before, health, alarm, note string }{
		{settings: "#archive_mode = on\nhost replication all 127.0.0.1/32 md5\nhost replication all ::1/128 md5"},
		{settings: archive + "archive_mode = 'off'"},
		{settings: archive, alarm: "archiving"},
		{settings: "archive_mode = 'ALWAYS'", alarm: "archiving"},
		{settings: "command: postgres -c archive_mode=on", alarm: "archiving"},
		{settings: `command: ["postgres", "-c", "archive_mode=on"]`, alarm: "archiving"},
		{settings: "command: [postgres, -c, archive_mode=on]", alarm: "archiving"},
		{settings: "  - archive_mode=on", alarm: "archiving"},
		{settings: archive + restore, alarm: "archiving"},
		{settings: archive + "restore_command = ''", before: signal, alarm: "archiving"},
		{settings: archive + restore, before: signal},
		{settings: archive + restore + once, before: signal, alarm: "cmp"},
		{settings: archive + restore + once + "archive_command = 'test ! -f /wal/%f && cp %p /wal/%f || cmp %p /wal/%f'", before: signal},
		{settings: archive + restore + "recovery_target_time = ''", before: signal},
		{settings: archive + restore + "recovery_target_timeline = latest", before: signal, alarm: "archiving"},
		{settings: archive + restore + "recovery_target_time = '2026-01-01'", before: signal, alarm: "recovery_target"},
		{settings: "recovery_target_time = '2026-01-01'"},
		{settings: replica, note: "replica"},
		{settings: replica + restore, before: signal},
		{health: "rabbitmq-diagnostics -q check_virtual_hosts", alarm: "Write ping"},
		{health: "rabbitmq-diagnostics ping"},
	} {
		a := App{Host: "a", Settings: Lines(c.settings), Before: [][]string{strings.Fields(c.before)}, Health: strings.Fields(c.health), Question: Question{Keys: Keys{Copies: true}}}
		f := Judge(a)
		says := func(got, want string) bool { return strings.Contains(got, want) && (got == "") == (want == "") }
		if !says(f.Alarm(), c.alarm) || !says(strings.Join(f.Notes, "\n"), c.note) || len(f.Alarm()) > remarkMax {
			t.Errorf("%+v: got %v", c, f)
		}
	}
	if f := Judge(App{Host: "a", Settings: Lines(archive + replica)}); f.Alarm() != "" || len(f.Notes) > 0 {
		t.Errorf("a shared disk loses no commits, but got %v", f)
	}
}
