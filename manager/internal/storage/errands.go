package storage

// How does "regent backup --app" reach the data? The command is one end of a copy, so that its own process reads and writes the backup.
// It connects to the node on its machine. That node is the other end, or passes the stream on to the node that has the data.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"slices"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/host/ownsocket"
	"github.com/regent/regent/manager/internal/storage/dircopy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
)

// errand is what a command wants of a group's data.
type errand string

const (
	backupErrand  errand = "backup"
	restoreErrand errand = "restore"
)

// groupOffer has the copied data of a group on one node.
type groupOffer struct {
	Node node.Name          `json:"node"`
	Dirs []appdata.GroupDir `json:"dirs"`

	// These are only for a backup.
	Covers []dircopy.Cover `json:"covers,omitempty"` // one for each directory
	Names  string          `json:"names,omitempty"`  // see accountNames

	// These are only for a restore.
	HasFiles []bool `json:"has_files,omitempty"` // for each directory
	Holds    bool   `json:"holds,omitempty"`     // the node has the present data of all members
}

func socketPrefix(cluster string) string {
	return fmt.Sprintf("regent-copies/%d/%s/", os.Geteuid(), node.Token(cluster))
}

// serveCommand answers a process of the node's user. Such a process could read and write the data without the node too.
func (c *Copies) serveCommand(conn net.Conn) {
	ctx, cancel := context.WithCancel(c.life)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	r, err := receive[request](conn)
	if err != nil {
		return
	}
	head, to, err := c.route(ctx, r)
	switch {
	case err != nil:
		_ = refuse(conn, err)
	case to == c.Self:
		head.runErrand(ctx, r.Errand, conn)
	default:
		c.passOn(ctx, conn, to, request{App: head.app, Errand: r.Errand})
	}
}

// route returns the first member of the group that has copies, and the node that must answer.
func (c *Copies) route(ctx context.Context, r request) (head *Copier, to node.Name, _ error) {
	all := c.configured()
	members := slices.Concat([]policy.App{r.App}, c.Together(r.App))
	i := slices.IndexFunc(members, func(app policy.App) bool { return all[app].Every > 0 })
	if i < 0 {
		return nil, "", fmt.Errorf("%s has no app %q that has copy_every, or whose group has. To see the apps, run: regent apps", c.Self, r.App)
	}
	head = c.Of(all[members[i]].Group[0])
	steering := c.Steering(head.app)
	if !slices.Contains(steering.Nodes, c.Self) {
		return nil, "", fmt.Errorf("%s is not in the list of %s. Run the command on a machine that is", c.Self, r.App)
	}
	if err := c.checkBackupDir(ctx, r.Dir, all); err != nil {
		return nil, "", err
	}
	if err := c.Stamps.AwaitRecord(ctx, head.app); err != nil {
		return nil, "", fmt.Errorf("%s can't read the record of the data. See: regent status", c.Self)
	}
	own, err := c.Stamps.See(ctx, head.app, all[head.app].Dirs)
	if err != nil {
		return nil, "", err
	}
	holder := appdata.Judge(own.Record, c.Self, own.Found).Holder
	switch {
	case r.Errand == restoreErrand:
		return head, appdata.RestoreOn(c.Self, steering, holder), nil
	case holder == "" || own.Record.Accepted != "":
		return nil, "", fmt.Errorf("%s has not started on its data yet. Run first: regent start %[1]s", r.App)
	}
	return head, holder, nil
}

// configured returns the apps with data in this node's file.
func (c *Copies) configured() map[policy.App]Data {
	c.mu.Lock()
	copiers := maps.Clone(c.apps)
	c.mu.Unlock()
	all := map[policy.App]Data{}
	for app, copier := range copiers {
		all[app] = copier.present()
	}
	return all
}

// checkBackupDir keeps a backup from copying itself, and a copy or a restore from replacing it.
func (c *Copies) checkBackupDir(ctx context.Context, dir string, all map[policy.App]Data) error {
	paths := c.Mounts()
	for _, data := range all {
		paths = append(paths, data.Paths...)
		if data.Every == 0 { // its network file system may hang
			continue
		}
		for _, path := range data.locate(ctx) {
			paths = append(paths, disk.WithoutLinks(path))
		}
	}
	for _, path := range paths {
		if appdata.Overlap(dir, path) {
			return fmt.Errorf("%s overlaps %s, which is an app's data. Keep the backup in another directory", dir, path)
		}
	}
	return nil
}

// passOn joins a command's connection to a stream, until one of them ends.
func (c *Copies) passOn(ctx context.Context, command net.Conn, to node.Name, r request) {
	conn, err := c.dial(ctx, to)
	if err == nil {
		defer func() { _ = conn.Close() }()
		err = send(conn, r)
	}
	if err != nil {
		_ = refuse(command, fmt.Errorf("%s has the present data, but can't be reached: %w. See: regent why %s", to, err, r.App))
		return
	}
	go func() {
		_, _ = io.Copy(conn, command) // both ends notice a broken stream themselves
		_ = conn.Close()
	}()
	_, _ = io.Copy(command, conn)
}

// runErrand is called for the first member of a group.
func (c *Copier) runErrand(ctx context.Context, e errand, conn io.ReadWriter) {
	var err error
	switch {
	case c.present().Every == 0:
		err = refuse(conn, fmt.Errorf("%s lacks the key copy_every on %s", c.app, c.node.Self))
	case e == backupErrand:
		err = c.serveBackup(ctx, conn)
	case e == restoreErrand:
		err = c.takeRestore(ctx, conn)
	default:
		err = refuse(conn, fmt.Errorf("the regent of %s is too old for that. Upgrade regent there", c.node.Self))
	}
	if err != nil {
		c.log.Debug("a command has not finished", "command", string(e), "cause", err) // it tells its user
	}
}

// ask is the command's end. It returns the answer of the first node on this machine that takes the request.
// The connection ends with ctx.
func ask(ctx context.Context, cluster string, r request) (net.Conn, *groupOffer, error) {
	var refusal error
	for conn := range ownsocket.DialEach(socketPrefix(cluster)) {
		context.AfterFunc(ctx, func() { _ = conn.Close() })
		group, err := exchange(conn, r)
		if err == nil {
			return conn, group, nil
		}
		_ = conn.Close()
		refusal = cmp.Or(context.Cause(ctx), refusal, err)
	}
	return nil, nil, cmp.Or(refusal, ErrNoCopies)
}

// ErrNoCopies means that a command has found no node to talk to.
var ErrNoCopies = errors.New("no node that keeps copies runs on this machine as this user")

// exchange sends a message, and waits for the answer. That may take as long as a commit.
func exchange[M message](conn io.ReadWriter, m M) (*groupOffer, error) {
	if err := send(conn, m); err != nil {
		return nil, fmt.Errorf("the connection to the node broke: %w", err)
	}
	return awaitAnswer(conn)
}

func awaitAnswer(conn io.Reader) (*groupOffer, error) {
	o, err := receive[offer](conn)
	switch {
	case err != nil:
		return nil, fmt.Errorf("the connection to the node broke: %w", err)
	case o.Refusal != "":
		return nil, errors.New(o.Refusal)
	case o.Group == nil:
		return nil, errors.New("the node with the data has a regent that is older than 0.8.0. Upgrade regent there")
	}
	return o.Group, nil
}
