package guard

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/regent/regent/internal/host/journal"
	"github.com/regent/regent/internal/host/spool"
	"github.com/regent/regent/manager/internal/node/datadir"
	"github.com/regent/regent/manager/internal/resource/floatingip"
	"github.com/regent/regent/manager/internal/resource/mount"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
)

// sweepName is the name under which packaging/regent.service starts the program when the node has ended. The arguments are
// the node's flags; a service with "regent run" gives none. Keep both stable: after an upgrade, the new program sweeps
// behind the old node, and a service file may be older than the program.
const sweepName = "regent-sweep"

// sweepMax limits each wait of the sweep. systemd starts the next node only afterwards, and the cluster may need that node.
const sweepMax = 5 * time.Second

// SweepMain ends what a node has left, even if its warden was killed too. In regent-sweep it never returns.
// It writes no proof of death, so without a warden the other nodes wait for the end of the lease.
func SweepMain() {
	// Only for the commands of a stop does systemd set this variable. Elsewhere the node of this cgroup may be alive.
	if os.Args[0] != sweepName || os.Getenv("SERVICE_RESULT") == "" {
		return
	}
	samehost.Protect()
	if len(os.Args) == 1 {
		samehost.SweepCommand()
		os.Exit(0)
	}
	var logQueue spool.Queue
	sweep(dataDirIn(os.Args[1:]), logQueue.Logger(slog.New(journal.TextHandler(os.Stderr, nil))))
	logQueue.Flush()
	os.Exit(0)
}

// dataDirIn returns the value of the last flag --data.
func dataDirIn(flags []string) (dir string) {
	for i, flag := range flags {
		if value, ok := strings.CutPrefix(flag, "--data="); ok {
			dir = value
		} else if flag == "--data" && i+1 < len(flags) {
			dir = flags[i+1]
		}
	}
	return dir
}

func sweep(dataDir string, log *slog.Logger) {
	// Commands and disks come first, and don't need the data directory, whose disk may hang.
	runs := samehost.SweepService()
	var work sync.WaitGroup
	for _, run := range runs {
		work.Go(func() { releaseDisks(run, log) })
	}
	for _, path := range deadRunsIn(dataDir, log) {
		work.Go(func() { samehost.SweepRun(path, sweepMax, log) })
		if run := policy.Nonce(filepath.Base(path)); !slices.Contains(runs, run) { // the node had no cgroup
			work.Go(func() { releaseDisks(run, log) })
		}
	}
	work.Wait()
	if len(runs) > 0 {
		floatingip.RemoveLeftovers()
	}
}

func releaseDisks(run policy.Nonce, log *slog.Logger) {
	ctx, cancel := context.WithTimeout(context.Background(), sweepMax)
	defer cancel()
	if err := mount.FinishRun(ctx, run, log); err != nil {
		log.Error("a disk is left from the node", "err", err)
	}
}

func deadRunsIn(dataDir string, log *slog.Logger) []string {
	var groupsFiles []string
	err := samehost.AwaitDisk(sweepMax, func() error {
		if dir, err := filepath.EvalSymlinks(dataDir); err == nil { // it is missing if the node has never booted
			groupsFiles = samehost.DeadRuns(filepath.Join(dir, datadir.GroupsDir))
		}
		return nil
	})
	if err != nil {
		log.Error("can't read which apps the node has run", "err", err)
		return nil
	}
	return groupsFiles
}
