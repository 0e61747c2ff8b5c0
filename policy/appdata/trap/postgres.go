package trap

// A failover takes PostgreSQL back to its last copy. After a plain crash recovery, it would write other content under the names
// of log files that an archive or a replica has already. Only a recovery with a signal file begins a new timeline.

import (
	"slices"
	"strings"

	"github.com/regent/regent/internal/lazy"
)

// The files in PostgreSQL's directory. Debian keeps the first two in /etc.
const (
	LoginSettings = "pg_hba.conf"
	MainSettings  = "postgresql.conf"
	AutoSettings  = "postgresql.auto.conf" // ALTER SYSTEM writes it, and it overrides MainSettings
)

const (
	seeArchive     = seeRecipe + "with-an-archive-or-a-replica"
	beginTimelines = "Set restore_command and recovery_target_timeline = current, and let a failover create recovery.signal" + seeArchive
)

var recoverySignal = lazy.Compile(`\brecovery\.signal\b`)

var postgresTraps = []trap{
	{
		text: "after a failover, PostgreSQL's archiving would fail for ever, and its archive would have commits that the database has lost. " +
			beginTimelines,
		isOpen:  func(a App) bool { return a.archivesCopiedData() && !a.beginsTimelines() },
		isAlarm: true,
	},
	{
		text: "after a failover, PostgreSQL may archive a file again. Its archive_command refuses that, so it would fail for ever. " +
			"Let the command compare the two files with cmp" + seeArchive,
		isOpen:  func(a App) bool { return a.archivesCopiedData() && a.Settings.refusesArchivedFiles() },
		isAlarm: true,
	},
	{
		text: "PostgreSQL has a recovery_target, so with recovery.signal a failover would drop the later commits. Remove that setting" + seeArchive,
		isOpen: func(a App) bool {
			keys := []string{"recovery_target", "recovery_target_time", "recovery_target_name", "recovery_target_xid", "recovery_target_lsn"}
			return a.beginsTimelines() && slices.ContainsFunc(keys, a.Settings.isSet)
		},
		isAlarm: true,
	},
	{
		text: "after a failover, a replica of PostgreSQL may have commits that the database has lost, and would go on with wrong data. " +
			beginTimelines,
		isOpen: func(a App) bool { return a.Keys.Copies && a.Settings.admitsReplicas() && !a.beginsTimelines() },
	},
}

func (a App) archivesCopiedData() bool {
	return a.Keys.Copies && slices.Contains([]string{"on", "always", "true", "yes", "1"}, a.Settings.word("archive_mode"))
}

// refusesTwice matches the example in PostgreSQL's manual.
var refusesTwice = lazy.Compile(`archive_command\W+test ! -[ef] \S+ && cp [^|;]*$`)

func (s Settings) refusesArchivedFiles() bool {
	for _, line := range slices.Backward(s) {
		if strings.Contains(line, "archive_command") {
			return refusesTwice.MatchString(line)
		}
	}
	return false
}

// beginsTimelines needs the present timeline as the target. A later one in the archive may be that of a restored backup.
func (a App) beginsTimelines() bool {
	signals := hasCommand(a.Before, recoverySignal) || slices.ContainsFunc(a.Settings, recoverySignal.MatchString)
	return signals && a.Settings.isSet("restore_command") && a.Settings.word("recovery_target_timeline") == "current"
}

// replicaLogin matches a line of pg_hba.conf, and has the address of the client.
var replicaLogin = lazy.Compile(`^host\w*\s+replication\s+\S+\s+(\S+)`)

func (s Settings) admitsReplicas() bool {
	return slices.ContainsFunc(s, func(line string) bool {
		found := replicaLogin.FindStringSubmatch(line)
		return found != nil && !slices.Contains([]string{"127.0.0.1/32", "127.0.0.1", "::1/128", "localhost"}, found[1])
	})
}
