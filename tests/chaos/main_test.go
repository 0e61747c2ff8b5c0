//go:build linux

package chaos

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

var (
	suite    = flag.String("chaos", "", "which rows to run: short or all")
	examples = flag.Bool("examples", false, "test examples/redis and examples/address")
	only     = flag.String("row", "", "run only these rows, such as cut,stall-*")
	times    = flag.Int("times", 0, "how often each loss of a host is measured; 0: as the suite says")
	write    = flag.Bool("write", false, "write the tables into docs/measurements.md and tests/chaos/results.md")
	keep     = flag.Bool("keep", false, "leave the directory with logs and data")
	tell     = flag.Bool("story", false, "tell what happened although nothing is wrong")
	soakFor  = flag.Duration("soak", 0, "break things at random for so long")
	soakSeed = flag.Uint64("seed", 0, "of the random faults; 0: drawn")

	calmFor = flag.Duration("calm", 0, "stall and load a cluster at random for so long")
	commit  = flag.String("commit", "", "test the program of this commit")

	candidatesFor = flag.Duration("candidates", 0, "break candidates of regent run at random for so long")
)

// built has the programs, and the directory for logs and data.
var built struct {
	dir, regent, stagehand string
	once                   sync.Once
}

// open has the clusters that must be closed if the test is interrupted.
var open struct {
	mu       sync.Mutex
	clusters map[*cluster]bool
}

func TestMain(m *testing.M) {
	flag.StringVar(&rig.Prebuilt, "regent", "", "test this program; an absolute path")
	dir, err := os.MkdirTemp("", "regent-chaos-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	built.dir = dir
	open.clusters = map[*cluster]bool{}
	told := make(chan os.Signal, 1)
	signal.Notify(told, os.Interrupt, syscall.SIGTERM)
	go func() {
		<-told
		open.mu.Lock()
		clusters := slices.Collect(maps.Keys(open.clusters))
		open.mu.Unlock() // close needs this lock
		for _, c := range clusters {
			c.close()
		}
		_ = os.RemoveAll(dir)
		os.Exit(130)
	}()
	code := m.Run()
	if *keep {
		fmt.Println("logs and data are in", dir)
	} else {
		_ = os.RemoveAll(dir)
	}
	os.Exit(code)
}

func program() string   { return built.regent }
func stagehand() string { return built.stagehand }

// need builds the programs. It skips the test if this machine can't simulate
// hosts.
func need(t *testing.T) {
	t.Helper()
	if err := able(); err != nil {
		t.Skipf("SKIPPED: %v", err)
	}
	if *commit != "" {
		rig.Prebuilt = rig.Release(t, *commit)
	}
	regent, stagehand := rig.Regent(t), rig.Build(t, "./tests/chaos/stagehand")
	built.once.Do(func() {
		sweepCgroups()
		built.regent, built.stagehand = regent, stagehand
	})
}

// able returns an error if this machine can't simulate hosts.
func able() error {
	if os.Geteuid() != 0 {
		return errors.New("only root can make network namespaces")
	}
	for _, tool := range []string{"ip", "nft"} {
		if _, err := exec.LookPath(tool); err != nil {
			return fmt.Errorf("no %s on PATH (packages iproute2 and nftables)", tool)
		}
	}
	if cgroupRoot() == "" {
		return errors.New("cgroups of version 2 are not mounted")
	}
	dir := filepath.Join(cgroupRoot(), cgroupName(os.Getpid())+"try")
	if err := os.Mkdir(dir, 0o755); err != nil {
		return fmt.Errorf("no cgroups of version 2 can be made: %w", err)
	}
	return os.Remove(dir)
}
