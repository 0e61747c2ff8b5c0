package trap

// Which programs replay or load their data before they answer? A kill would only make that begin anew, on each machine in turn.

import (
	"slices"

	"github.com/regent/regent/internal/lazy"
)

// databases have data wherever they run. The list also has the scripts that start them.
var databases = []string{
	"postgres", "postmaster", "pg_ctl", "pg_ctlcluster", "mariadbd", "mysqld", "mariadbd-safe", "mysqld_safe",
	"redis-server", "valkey-server", "rabbitmq-server", "slapd", "mongod", "etcd", "prometheus", "influxd",
}

// loaders count as databases only in an app that has data.
var loaders = []string{"beam.smp", "named"}

// StartsDatabase reports whether the commands of a unit start a program that may have to recover.
// A loader keeps the limit of its unit, because nothing else would end a start that hangs.
func StartsDatabase(commands [][]string) bool {
	return slices.ContainsFunc(programsIn(commands), Shape{}.isDatabase)
}

// Shape is what the files say about an app.
type Shape struct {
	HasData   bool // it has the key data or mount
	IsProject bool // its database is one of several containers, and an idle one does not explain why another fails
}

func (s Shape) isDatabase(program string) bool {
	return slices.Contains(databases, program) || s.HasData && slices.Contains(loaders, program)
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
	Name   string        // as the kernel has it
	Title  func() string // its command line, which is costly to read
	IsBusy func() bool   // it computes, or uses a disk; the answer takes a moment
}

// PostgreSQL names the role of each process in its title. A cluster_name comes before it, and a client's process has a user in its place.
var (
	replaysLog  = lazy.Compile(`^postgres: (\S+: )?startup( recovering| waiting|[\s\x00]*$)`)
	receivesLog = lazy.Compile(`^postgres: (\S+: )?walreceiver[\s\x00]`)
)

// RecoveryOf judges the processes of an app. PostgreSQL also recovers while it runs, after one of its processes has crashed.
func RecoveryOf(processes []Process, app Shape) Recovery {
	var replays, isReplica bool
	for _, p := range processes {
		if p.Name == "postgres" || p.Name == "postmaster" {
			title := p.Title()
			replays = replays || replaysLog.MatchString(title)
			isReplica = isReplica || receivesLog.MatchString(title)
		}
	}
	mayRecover := func(p Process) bool { return app.isDatabase(p.Name) && (!app.IsProject || p.IsBusy()) }
	switch {
	case replays && !isReplica: // the replay of a replica never ends
		return Recovers
	case slices.ContainsFunc(processes, mayRecover):
		return MayRecover
	}
	return NoRecovery
}
