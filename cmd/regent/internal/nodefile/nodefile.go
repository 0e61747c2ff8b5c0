// Package nodefile (not for users) lets commands find the nodes that run on this machine as the same user. Each
// running node has one small file with its name and URL. The file contains no secret.
package nodefile

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
)

// File describes a node on this machine.
type File struct {
	Node    node.Name `json:"node"`
	Cluster string    `json:"cluster"`
	URL     string    `json:"url"` // for clients: the node's own server, or the external one that it uses
	PID     int       `json:"pid"`

	Config []string `json:"config,omitempty"` // absolute paths of the configuration files
	Cookie string   `json:"cookie,omitempty"` // absolute path of the cookie file; empty: the cookie is not in a file

	NATS config.NATS `json:"nats,omitzero"` // the key of the node's files, which commands need too

	// StartTime is the start of the process in clock ticks after boot. It is necessary because
	// process ids are reused. 0: unknown.
	StartTime uint64 `json:"start_time,omitempty"`
}

// ErrUnsafe means that other users can access the directory of the node files.
var ErrUnsafe = errors.New("other users can access the directory")

const suffix = ".json"

// serviceDir is the RuntimeDirectory of packaging/regent.service. It exists while the service runs.
const serviceDir = "/run/regent"

// ServiceRuns reports whether systemd runs a node on this machine. Only root can list that node.
func ServiceRuns() bool {
	_, err := os.Stat(serviceDir)
	return err == nil
}

// dirs returns the directories that can contain node files. Write uses the first one. List reads
// all, because a service and a login shell often have different environments.
func dirs() (all []string) {
	if run := os.Getenv("XDG_RUNTIME_DIR"); run != "" {
		all = append(all, filepath.Join(run, "regent"))
	}
	if os.Getuid() == 0 && ServiceRuns() {
		all = append(all, serviceDir)
	}
	return append(all, filepath.Join(os.TempDir(), "regent-"+strconv.Itoa(os.Getuid())))
}

// Publish lets commands find the node, until withdraw is called. On Linux, commands with the same cookie file find
// it whatever happens to the directories. It fails only if no command could find the node.
func Publish(f File) (withdraw func(), _ error) {
	f.PID, f.StartTime = os.Getpid(), startTime(os.Getpid())
	body, _ := json.Marshal(f) // text and numbers can always be encoded
	stop, noSocket := offer(scopeOf(f.Cookie), body)
	remove, err := Write(f)
	if err != nil && noSocket == nil {
		return stop, nil
	} else if err != nil {
		return stop, err
	}
	stopWriting := async.Start(context.Background(), func(ctx context.Context) {
		for bus.SleepToBeat(ctx, 2*time.Second) {
			if _, err := os.Stat(f.path()); err != nil { // a cleaner has removed the file
				_, _ = Write(f)
			}
		}
	})
	return func() { stopWriting(); stop(); remove() }, nil
}

// Twin returns the PID of a node on this machine with the name, the cluster and the cookie file of f, or 0.
func (f File) Twin() int {
	for _, o := range offered(scopeOf(f.Cookie)) {
		if o.Cluster == f.Cluster && o.Node == f.Node {
			return o.PID
		}
	}
	return 0
}

func (f File) path() string {
	return filepath.Join(dirs()[0], node.Token(f.Cluster)+"."+node.Token(string(f.Node))+suffix)
}

// scopeOf tells the nodes with one cookie file from the other nodes of the user. Without a file, $REGENT_COOKIE has
// the cookie. Its hash must not be public, so the home directory stands in.
func scopeOf(cookieFile string) string {
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(cmp.Or(cookieFile, os.Getenv("HOME")))))
}

// Find is like List. If that has no node of the cluster, Find adds the nodes that use the cookie file. If
// there is still none, and the environment names no directory for node files, it adds all nodes of this user.
// So cron, sudo and ssh find the node, and separate setups of one user stay separate.
func Find(cluster, cookieFile string) ([]File, error) {
	files, err := List()
	lacks := func() bool { return !slices.ContainsFunc(files, func(f File) bool { return f.Cluster == cluster }) }
	if lacks() {
		files = append(files, offered(scopeOf(cookieFile))...)
	}
	if run := os.Getenv("XDG_RUNTIME_DIR"); lacks() && (run == "" && os.Getenv("TMPDIR") == "" || strings.HasPrefix(run, "/run/user/")) {
		files = append(files, offered("")...)
	}
	return sorted(files), err
}

// Write writes f as the file of this process, and sets PID and StartTime. Readers never see half
// a file. The returned function deletes the file.
func Write(f File) (remove func(), err error) {
	f.PID, f.StartTime = os.Getpid(), startTime(os.Getpid())
	path := f.path()
	body, _ := json.Marshal(f) // text and numbers can always be encoded
	if err := write(path, append(body, '\n')); err != nil {
		return nil, fmt.Errorf("write node file: %w", err)
	}
	return func() {
		if now, _ := read(path); now.PID == f.PID && now.StartTime == f.StartTime && now.URL == f.URL {
			_ = os.Remove(path) // if this fails, the next List removes the file
		}
	}, nil
}

func write(path string, body []byte) error {
	dir := filepath.Dir(path)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := check(dir); err != nil {
		return err
	}
	return disk.Write(path, body, disk.Options{NoSync: true})
}

// check returns an error if another user could have written into the directory.
func check(dir string) error {
	info, err := os.Lstat(dir)
	if err == nil && (!info.IsDir() || !private(info)) {
		return fmt.Errorf("%w: %s (%v)", ErrUnsafe, dir, info.Mode())
	}
	return err
}

// List returns the nodes that run on this machine as this user, sorted by cluster and name. It
// removes files of ended processes. If other users can access a directory, the error wraps
// ErrUnsafe, and List still returns the nodes from the other directory.
func List() (files []File, failed error) {
	for _, dir := range dirs() {
		found, err := list(dir)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			failed = errors.Join(failed, fmt.Errorf("list nodes on this machine: %w", err))
		}
		files = append(files, found...)
	}
	return sorted(files), failed
}

func sorted(files []File) []File {
	slices.SortFunc(files, func(a, b File) int { return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Node, b.Node)) })
	return slices.CompactFunc(files, func(a, b File) bool { return a.Cluster == b.Cluster && a.Node == b.Node })
}

func list(dir string) (files []File, _ error) {
	if err := check(dir); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(dir)
	for _, e := range slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return e.Name()[0] == '.' || filepath.Ext(e.Name()) != suffix }) {
		path := filepath.Join(dir, e.Name())
		switch f, ok := read(path); {
		case !ok: // removed just now, or not a node file
		case !alive(f):
			_ = os.Remove(path) // another command may have removed it
		default:
			files = append(files, f)
		}
	}
	return files, err
}

func read(path string) (f File, ok bool) {
	body, _ := os.ReadFile(path) // decode refuses an empty body
	return decode(body)
}

func decode(body []byte) (f File, ok bool) {
	err := json.Unmarshal(body, &f)
	return f, err == nil && f.Node != "" && f.URL != "" && f.PID > 0
}
