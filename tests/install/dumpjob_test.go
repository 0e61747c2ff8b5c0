//go:build linux

package install

import (
	"strings"
	"testing"
)

// survivesItsJob adds Debian's pg_dump@ as a job, and fails, hangs, edits and removes it. PostgreSQL must keep its process.
func (d *database) survivesItsJob(t *testing.T) {
	const postmaster = "head -n 1 " + dataPath + "/*/main/postmaster.pid"
	m, withoutJob := d.owner, d.a.asRoot(t, "cat /etc/regent/cluster.yaml")+"\n"
	process := m.asRoot(t, postmaster)
	keepsProcess := func(after string) {
		t.Helper()
		equal(t, "PostgreSQL after "+after, m.asRoot(t, postmaster), process)
	}
	apply := func(keys string) {
		t.Helper()
		job := "apps:\n  dump: {unit: pg_dump@" + d.version + "-main.service, schedule: '0 0 29 2 *', with: [db]" + keys + "}\n"
		d.writeConfig(t, strings.Replace(withoutJob, "apps:\n", job, 1))
		d.a.run(t, "sudo regent apply --yes")
	}
	hang := func() { // pg_dump waits for the lock
		t.Helper()
		m.asRoot(t, `systemd-run -q --collect --unit=lock --uid=postgres -p Type=exec psql -c 'begin; create table if not exists locked (); commit' -c 'begin' -c 'lock locked' -c 'select pg_sleep(3600)'`)
		m.awaits(t, `sudo -u postgres psql -Atc "select 'locks: ' || count(*) from pg_stat_activity where wait_event = 'PgSleep'"`, "locks: 1")
		m.run(t, "sudo regent trigger dump")
		m.awaits(t, `sudo -u postgres psql -Atc "select wait_event_type from pg_stat_activity where application_name = 'pg_dump'"`, "Lock")
	}
	const unlock = `sudo -u postgres psql -Atc "select pg_terminate_backend(pid) from pg_stat_activity where wait_event = 'PgSleep'"; while systemctl -q is-active lock; do sleep 0.1; done`

	apply("")
	m.says(t, "sudo regent trigger dump --wait 2>&1", "has succeeded")
	m.asRoot(t, "ls /var/backups/postgresql/*-main/*.dump/postgres.dump")
	keepsProcess("the job was added")

	m.asRoot(t, "chmod 0 /var/backups/postgresql")
	m.fails(t, "sudo regent trigger dump --wait", "has failed")
	m.asRoot(t, "chmod 755 /var/backups/postgresql")
	keepsProcess("a failed run")

	hang()
	m.says(t, "sudo regent restart dump", "has ended")
	m.says(t, "sudo regent why dump", "ended with regent restart")
	m.run(t, unlock)
	keepsProcess("a run that hung")

	hang()
	apply(", env: {NOTE: edited}")
	m.run(t, unlock)
	m.awaits(t, "sudo regent status --check", "all is well")
	keepsProcess("an edit during a run")

	hang()
	d.writeConfig(t, withoutJob)
	d.a.run(t, "sudo regent apply --yes")
	m.run(t, unlock)
	for _, machine := range d.all {
		if said := machine.run(t, "sudo regent release pg_dump@"+d.version+"-main.service"); strings.Contains(said, "enable --now") {
			t.Errorf("the advice for the unit of a job is:\n%s", said)
		}
	}
	d.settle(t)
	keepsProcess("the job was removed")
}
