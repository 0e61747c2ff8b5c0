package trap

// Which programs replay or load their data before they answer? A kill would only make that begin anew, on each machine in turn.

import (
	"regexp"
	"slices"
)

// databases have data wherever they run. The list also has the scripts that start them.
var databases = []string{
	"postgres", "postmaster", "pg_ctl", "pg_ctlcluster", "mariadbd", "mysqld", "mariadbd-safe", "mysqld_safe",
	"redis-server", "valkey-server", "rabbitmq-server", "slapd", "mongod", "etcd", "prometheus", "influxd",
}

// loaders count as databases only in an app that has data.
var loaders = []string{"beam.smp", "named"}

// StartsDatabase reports whether the commands of a unit start a program that may have to recover.
func StartsDatabase(commands [][]string) bool {
	return slices.ContainsFunc(programsIn(commands), func(name string) bool { return slices.Contains(databases, name) })
}

// Recovery says what the processes of an app show about a recovery.
type Recovery int

// The values, from the least to the most certain.
const (
	NoRecovery Recovery = iota
	MayRecover          // the app has a database, so a start that is not complete may be a recovery
	Recovers            // the database says so itself
)

// Process is one process of an app.
type Process struct {
	Name  string        // as the kernel has it
	Title func() string // its command line, which is costly to read
}

// PostgreSQL names the role of each process in its title. A cluster_name comes before it, and a client's process has a user in its place.
var (
	replaysLog  = regexp.MustCompile(`^postgres: (\S+: )?startup( recovering| waiting|[\s\x00]*$)`)
	receivesLog = regexp.MustCompile(`^postgres: (\S+: )?walreceiver[\s\x00]`)
)

// RecoveryOf judges the processes of an app. PostgreSQL also recovers while it runs, after one of its processes has crashed.
func RecoveryOf(processes []Process, hasData bool) Recovery {
	var hasDatabase, replays, isReplica bool
	for _, p := range processes {
		hasDatabase = hasDatabase || slices.Contains(databases, p.Name) || hasData && slices.Contains(loaders, p.Name)
		if p.Name == "postgres" || p.Name == "postmaster" {
			title := p.Title()
			replays = replays || replaysLog.MatchString(title)
			isReplica = isReplica || receivesLog.MatchString(title)
		}
	}
	switch {
	case replays && !isReplica: // the replay of a replica never ends
		return Recovers
	case hasDatabase:
		return MayRecover
	}
	return NoRecovery
}
