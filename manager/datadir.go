package manager

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/regent/regent/embedded"
	"github.com/regent/regent/manager/agent"
	"github.com/regent/regent/manager/run/private"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// dataDir is the data directory. Its lock keeps a second node out.
type dataDir struct {
	path  string // without symbolic links
	lock  io.Closer
	state stateFile

	memory  machine.Memory // the content of state when the node started
	journal *agent.Journal
}

// openDataDir creates the directory if it is missing. It refuses a directory that other users could
// have written to, because the node kills the processes that files there name.
func openDataDir(path, node string, log *slog.Logger) (*dataDir, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("make data directory: %w", err)
	}
	if err := private.Parents(path); err != nil {
		log.Warn(err.Error(), "hint", private.ParentsHint)
	}
	path, err := private.Tree(path)
	if errors.Is(err, private.ErrUnsafe) {
		return nil, fmt.Errorf("%w: data directory: %w", ErrOptions, err)
	} else if err != nil {
		return nil, fmt.Errorf("data directory: %w", err)
	}
	lock, err := embedded.LockDir(path)
	return &dataDir{path: path, lock: lock, state: openState(path, node)}, err
}

// load reads what earlier runs of the node have left.
func (d *dataDir) load() (err error) {
	if d.memory, err = d.state.Load(); err == nil {
		d.journal, err = agent.OpenJournal(d.path)
	}
	return err
}

func (d *dataDir) close() {
	if d.journal != nil {
		d.journal.Close()
	}
	_ = d.lock.Close()
}

// stateFile is a JSON file with what a node must remember over restarts.
type stateFile struct {
	path string
	node string // whose file it is
}

// ErrState is wrapped by errors about a state file that can't be used. The node never overwrites
// such a file: without its content, an epoch could be used twice.
var ErrState = errors.New("state file can't be used")

// stateVersion must be raised if older programs could misread a new file.
const stateVersion = 1

// longestMax is longer than any lease.
const longestMax = 24 * time.Hour

type stateDoc struct {
	Version  int           `json:"v"`
	Node     string        `json:"node"`
	Identity string        `json:"identity"`
	Seq      uint64        `json:"seq"`
	Apps     []stateDocApp `json:"apps"`
	Permits  []permitDoc   `json:"permits,omitempty"`
	Longest  int64         `json:"longest_lease_ms,omitempty"` // rounded up
}

type permitDoc struct {
	App       policy.App `json:"app"`
	Permitted bool       `json:"permitted"`
}

type stateDocApp struct {
	App      policy.App   `json:"app"`
	Seen     policy.Epoch `json:"seen"`
	Allotted policy.Epoch `json:"allotted"`
}

func openState(dir, node string) stateFile { return stateFile{filepath.Join(dir, "state.json"), node} }

// Load reads what an earlier run of the node has saved. If there is no file, the result is empty.
func (f stateFile) Load() (machine.Memory, error) {
	raw, err := os.ReadFile(f.path)
	if errors.Is(err, fs.ErrNotExist) {
		return machine.Memory{}, nil
	}
	if err != nil {
		return machine.Memory{}, fmt.Errorf("%w: %w", ErrState, err)
	}
	var doc stateDoc
	if err := json.Unmarshal(raw, &doc); err != nil {
		return machine.Memory{}, fmt.Errorf("%w: %s: %w", ErrState, f.path, err)
	}
	switch {
	case doc.Version > stateVersion:
		return machine.Memory{}, fmt.Errorf("%w: %s was %s", ErrState, f.path, policy.ByNewer)
	case doc.Version != stateVersion:
		return machine.Memory{}, fmt.Errorf("%w: %s: version %d, expected %d", ErrState, f.path, doc.Version, stateVersion)
	case doc.Node != f.node:
		return machine.Memory{}, fmt.Errorf("%w: %s: it belongs to node %q", ErrState, f.path, doc.Node)
	}
	mem := machine.Memory{Identity: policy.Identity(doc.Identity), Seq: policy.Revision(doc.Seq)}
	if doc.Longest < 0 || doc.Longest > int64(longestMax/time.Millisecond) {
		return machine.Memory{}, fmt.Errorf("%w: %s: longest_lease_ms is %d", ErrState, f.path, doc.Longest)
	}
	mem.Longest = time.Duration(doc.Longest) * time.Millisecond
	for i, a := range doc.Apps {
		if i > 0 && doc.Apps[i-1].App >= a.App {
			return machine.Memory{}, fmt.Errorf("%w: %s: apps are not in order", ErrState, f.path)
		}
		mem.Apps = append(mem.Apps, machine.AppMemory(a))
	}
	for _, p := range doc.Permits {
		mem.Permits = append(mem.Permits, machine.PermitMemory(p))
	}
	return mem, nil
}

func encodeState(name string, mem machine.Memory) ([]byte, error) {
	doc := stateDoc{Version: stateVersion, Node: name, Identity: string(mem.Identity), Seq: uint64(mem.Seq), Apps: []stateDocApp{}}
	doc.Longest = int64((min(mem.Longest, longestMax) + time.Millisecond - 1) / time.Millisecond)
	for _, a := range mem.Apps {
		doc.Apps = append(doc.Apps, stateDocApp(a))
	}
	for _, p := range mem.Permits {
		doc.Permits = append(doc.Permits, permitDoc(p))
	}
	raw, err := json.MarshalIndent(doc, "", " ")
	if err != nil {
		return nil, fmt.Errorf("encode state: %w", err)
	}
	return append(raw, '\n'), nil
}

// Save writes mem and syncs the disk.
func (f stateFile) Save(mem machine.Memory) error {
	raw, err := encodeState(f.node, mem)
	if err != nil {
		return err
	}
	if err := replaceFile(f.path, raw); err != nil {
		return fmt.Errorf("write state: %w", err)
	}
	return nil
}

// replaceFile replaces a file. After a crash, either the old or the new file is there.
func replaceFile(path string, data []byte) error {
	next := path + ".next"
	if err := writeSynced(next, data); err != nil {
		return err
	}
	if err := os.Rename(next, path); err != nil {
		return err
	}
	return syncDir(filepath.Dir(path))
}

func writeSynced(path string, data []byte) error {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = file.Write(data)
	if err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close())
}

// syncDir makes a rename survive a power failure. Some systems can't sync directories, so syncDir
// ignores that error.
func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	_ = d.Sync()
	return d.Close()
}
