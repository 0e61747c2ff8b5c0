//go:build linux

package install

import (
	"testing"
	"time"
)

// These three are for a shell.
const (
	postgresVersion = "$(ls /usr/lib/postgresql)"
	postgresUnit    = "postgresql@" + postgresVersion + "-main"
	freshPostgres   = "make-ssl-cert generate-default-snakeoil --force-overwrite; pg_dropcluster " + postgresVersion + " main; pg_createcluster " + postgresVersion + " main"
)

const asPostgres = "sudo -iu postgres psql -At -c "

func init() {
	const psql = "PGPASSWORD=secret PGCONNECT_TIMEOUT=3 psql -At -h 10.0.0.9 -U shop shop -c "
	row := recipeRow{
		packages: "postgresql-" + postgresVersion + " postgresql-common", units: "postgresql " + postgresUnit, program: "postgres",
		install: freshPostgres,
		onAside: `[ "$(pg_lsclusters -h | cut -d ' ' -f 2)" = main ]`, // a boot would start a second cluster on the copy
		before: `sudo -iu postgres psql -c "create user shop password 'secret'" -c 'create database shop owner shop'
			PGPASSWORD=secret psql -h 127.0.0.1 -U shop shop -c 'create table records (n int primary key); insert into records values (0)'`,
		write: psql + `"insert into records values ($N)"`,
		read:  psql + "'select n from records'",
	}
	archiving := row

	// Debian's unit counts as started after 60 s.
	row.recovery = &slowRecovery{unit: postgresUnit, file: "pg_wal/0000", takes: 90 * time.Second, crash: "pkill -9 -f '^postgres: .*checkpointer'"}
	addRecipe("PostgreSQL", row)

	archiving.heading, archiving.also = "PostgreSQL", "With an archive or a replica"
	archiving.install += "; chown postgres /shared; ln -s /shared /mnt/wal"
	archiving.before += "\n" + asPostgres + "'create unlogged table cache as select 1 as n'"
	archiving.onStart = needsTimelines
	archiving.atLoss = asPostgres + "'select n from cache' | grep 1\n" + // planned moves empty no unlogged table
		asPostgres + "'create table last as select 17 as n'\n" + archivesNow
	archiving.onLoss = func(t *testing.T, c *cluster) {
		owner := c.instances()[0]
		equal(t, "the commit that only the archive had", owner.asRoot(t, asPostgres+"'select n from last'"), "17")
		owner.asRoot(t, archivesNow)
		equal(t, "the failures of the archiver", owner.asRoot(t, asPostgres+"'select failed_count from pg_stat_archiver'"), "0")

		owner.asRoot(t, asPostgres+"'insert into cache values (2)'")
		owner.despite(t, electing, "sudo regent restart postgresql")
		owner.awaits(t, asPostgres+"'select n from cache'", "2")
	}
	addRecipe("PostgreSQL with an archive", archiving)
}

// archivesNow returns when the archive has the present file of the log.
const archivesNow = `file=$(` + asPostgres + `'select pg_walfile_name(pg_switch_wal())')
	until cmp -s /var/lib/postgresql/*/main/pg_wal/$file /mnt/wal/$file; do sleep 0.05; done`

// needsTimelines takes the recipe's line away for a while, as in a cluster that lacks it.
func needsTimelines(t *testing.T, r *recipeTrial) {
	const edit = "cd /etc/systemd/system/" + postgresUnit + ".service.d; "
	r.a.asRoot(t, edit+"mv timeline.conf /root; systemctl daemon-reload")
	r.a.awaits(t, "! sudo regent status --check", "let a failover create recovery.signal")
	r.a.asRoot(t, edit+"mv /root/timeline.conf .; systemctl daemon-reload")
	r.removeSetAside(t)
}
