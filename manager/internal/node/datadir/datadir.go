// Package datadir keeps a node's data directory: its lock, the state file and the journal.
package datadir

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/regent/regent/embedded"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/host/private"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/internal/node/agent"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// GroupsDir, below the data directory, has one file for each run of the node. It lists the process
// groups of that run.
const GroupsDir = "groups"

// Dir is the data directory. Its lock keeps a second node out.
type Dir struct {
	Path  string // without symbolic links
	Lock  *os.File
	State stateFile

	WasStopped bool // the last process with this directory was told to stop

	Memory  machine.Memory // the content of the state file when the node started
	Journal *agent.Journal
}

// Open creates the directory if it is missing, and locks it. It refuses a directory that other
// users could have written to, because files in this directory tell the node which processes to kill.
func Open(path, node string, log *slog.Logger) (*Dir, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("make data directory: %w", err)
	}
	if err := private.Parents(path); err != nil {
		log.Warn(err.Error(), "hint", private.ParentsHint)
	}
	path, err := private.Reclaim(path, GroupsDir, "cleanups")
	if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	wasStopped := embedded.WasStopping(path) // first, because the lock replaces that note
	lock, err := embedded.LockDir(path)
	return &Dir{Path: path, Lock: lock, WasStopped: wasStopped, State: openState(path, node)}, err
}

// LockID names the lock of the directory. A copy or a snapshot has another name. It is empty if the system can't tell.
func (d *Dir) LockID() policy.Lock {
	boot, file := procinfo.BootID(), disk.FileID(d.Lock)
	if boot == "" || file == "" {
		return ""
	}
	return policy.Lock(boot + "/" + file)
}

// Load reads the state file and the journal.
func (d *Dir) Load() (err error) {
	if d.Memory, err = d.State.Load(); err == nil {
		d.Journal, err = agent.OpenJournal(d.Path)
	}
	return err
}

// Close releases the lock.
func (d *Dir) Close() {
	if d.Journal != nil {
		d.Journal.Close()
	}
	disk.Unlock(d.Lock)
}

// stateFile is a JSON file with what a node must remember over restarts.
type stateFile struct {
	path string
	node string // the node that owns the file
}

// ErrState is wrapped by errors about a state file that can't be used.
var ErrState = errors.New("state file can't be used")

// stateVersion must be raised if older programs could misread a new file.
const stateVersion = 1

// leaseMax is the largest lease that the state file may contain. It is longer than any real lease.
const leaseMax = 24 * time.Hour

type stateDoc struct {
	Version  int                    `json:"v"`
	Node     string                 `json:"node"`
	Identity policy.Identity        `json:"identity"`
	Seq      policy.Revision        `json:"seq"`
	Apps     []machine.AppMemory    `json:"apps"`
	Permits  []machine.PermitMemory `json:"permits,omitempty"`
	Longest  int64                  `json:"longest_lease_ms,omitempty"` // rounded up
}

func openState(dir, node string) stateFile { return stateFile{filepath.Join(dir, "state.json"), node} }

// Load reads what an earlier run of the node has saved. If there is no file, the result is empty.
func (f stateFile) Load() (machine.Memory, error) {
	var doc stateDoc
	found, err := disk.ReadJSON(f.path, &doc)
	if !found {
		return machine.Memory{}, nil
	}
	if err == nil && doc.Version > stateVersion {
		return machine.Memory{}, fmt.Errorf("%w: %s was %s", ErrState, f.path, policy.ByNewer)
	}
	if err := cmp.Or(err, doc.check(f.node)); err != nil {
		return machine.Memory{}, fmt.Errorf("%w: %s: %w", ErrState, f.path, err)
	}
	mem := machine.Memory{Identity: doc.Identity, Seq: doc.Seq, Longest: time.Duration(doc.Longest) * time.Millisecond}
	mem.Apps, mem.Permits = append(mem.Apps, doc.Apps...), append(mem.Permits, doc.Permits...)
	return mem, nil
}

func (d stateDoc) check(node string) error {
	switch {
	case d.Version != stateVersion:
		return fmt.Errorf("version %d, expected %d", d.Version, stateVersion)
	case d.Node != node:
		return fmt.Errorf("the file belongs to node %q", d.Node)
	case d.Longest < 0 || d.Longest > leaseMax.Milliseconds():
		return fmt.Errorf("longest_lease_ms is %d, which is out of range", d.Longest)
	}
	for i := 1; i < len(d.Apps); i++ {
		if d.Apps[i-1].App >= d.Apps[i].App {
			return errors.New("apps are not sorted by name, or an app is repeated")
		}
	}
	return nil
}

// Save replaces the state file, and returns when the new file is safely on the disk.
func (f stateFile) Save(mem machine.Memory) error { return disk.Replace(f.path, f.encode(mem)) }

func (f stateFile) encode(mem machine.Memory) []byte {
	doc := stateDoc{
		Version: stateVersion, Node: f.node, Identity: mem.Identity, Seq: mem.Seq, Permits: mem.Permits,
		Apps:    append([]machine.AppMemory{}, mem.Apps...), // never null
		Longest: (min(mem.Longest, leaseMax) + time.Millisecond - 1).Milliseconds(),
	}
	raw, _ := json.MarshalIndent(doc, "", " ") // numbers and strings always encode
	return append(raw, '\n')
}
