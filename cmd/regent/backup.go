package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
)

// backup is the content of a backup file.
type backup struct {
	Schema   int         `json:"schema"` // 1
	Cluster  string      `json:"cluster"`
	Taken    time.Time   `json:"taken"`
	Identity string      `json:"identity"` // identity of the bucket
	Keys     []backupKey `json:"keys"`
}

// backupKey is a record. If the value is not JSON, it is in Raw, as base64.
type backupKey struct {
	Key      string          `json:"key"`
	Revision uint64          `json:"revision"`
	Value    json.RawMessage `json:"value,omitempty"`
	Raw      []byte          `json:"raw,omitempty"`
}

func newBackup() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Write the cluster's records into a file",
		Long: `Writes the cluster's records into a file: which node runs which app, the highest epoch of
each app, permissions that last, the list of logins, and the specification. The cluster needs a
quorum for this, and its apps run on meanwhile. The file holds no secret. If the command fails,
an older FILE stays as it was. With - the command writes to standard output.

The file has neither the history nor the streams and buckets of apps.`,
		Example: `  regent backup cluster.json
  regent backup - --server nats://nats.example:4222 --creds keeper.creds > cluster.json`,
		Args: arguments(false, "FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return storeError("backup", t.backup(cmd, args[0]))
		},
	}
	t.bind(cmd)
	return cmd
}

func (t *target) backup(cmd *cobra.Command, file string) error {
	store, done, err := t.bucket(cmd)
	if err != nil {
		return err
	}
	defer done()
	ctx, cancel := context.WithTimeoutCause(cmd.Context(), service.QuorumMax, service.ErrNoQuorum)
	defer cancel()
	t.record(ctx, "", "backup", cmd.ErrOrStderr())
	var entries []kv.Entry
	if err := retry(ctx, func() (err error) { entries, err = store.Entries(ctx); return err }); err != nil {
		return err
	}
	b := backup{Schema: 1, Cluster: t.cluster, Taken: time.Now().UTC().Truncate(time.Millisecond), Identity: string(store.Identity())}
	for _, e := range entries {
		k := backupKey{Key: e.Key, Revision: uint64(e.Revision)}
		if json.Valid(e.Value) {
			k.Value = e.Value
		} else {
			k.Raw = e.Value
		}
		b.Keys = append(b.Keys, k)
	}
	if file == "-" {
		return writeBackup(cmd.OutOrStdout(), b)
	}
	if err := saveBackup(file, b); err != nil {
		return err
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "wrote %s: %d keys of cluster %s\n", file, len(b.Keys), b.Cluster)
	return err
}

func writeBackup(w io.Writer, b backup) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(b)
}

// saveBackup replaces an older file only when the new one is complete. For a symbolic link it
// replaces the target. It can also write to a device or a pipe.
func saveBackup(file string, b backup) error {
	if target, err := filepath.EvalSymlinks(file); err == nil {
		file = target
	}
	if s, err := os.Stat(file); err == nil && !s.Mode().IsRegular() {
		f, err := os.OpenFile(file, os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		return errors.Join(writeBackup(f, b), f.Close())
	}
	f, err := os.CreateTemp(filepath.Dir(file), "."+filepath.Base(file)+".*") // mode 0600
	if err != nil {
		return err
	}
	err = errors.Join(writeBackup(f, b), f.Sync(), f.Close())
	if err == nil {
		err = os.Rename(f.Name(), file)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

func newRestore() *cobra.Command {
	var t target
	var dry bool
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Bring back records from a backup, without ever lowering an epoch",
		Long: `Writes the records that the backup has and the cluster has lost: the epochs of apps, and
permissions given with --persist. It also adds logins and revocations. The cluster keeps its own
lists of nodes; the command warns if the backup has others. The nodes must run. Restore before you
start the apps.

The command never undoes anything newer. An app that has a record stays where it is. Lost epochs
go on 100,000 above those of the backup. Sessions are not restored: each belongs to one run of a node.`,
		Example: `  regent restore cluster.json --dry-run
  regent restore cluster.json`,
		Args: arguments(false, "FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return storeError("restore", t.restore(cmd, args[0], dry))
		},
	}
	t.bind(cmd)
	cmd.Flags().BoolVar(&dry, "dry-run", false, "say what the command would do, and do nothing")
	return cmd
}

func (t *target) restore(cmd *cobra.Command, file string, dry bool) error {
	entries, err := t.readBackup(file, cmd.InOrStdin())
	if err != nil {
		return err
	}
	store, done, err := t.bucket(cmd)
	if err != nil {
		return err
	}
	defer done()
	ctx, cancel := context.WithTimeoutCause(cmd.Context(), service.QuorumMax, service.ErrNoQuorum)
	defer cancel()
	if !dry {
		t.record(ctx, "", "restore", cmd.ErrOrStderr())
	}
	// A retry is safe: it finds the records that are already restored, and keeps them.
	var restored []kv.Restored
	if err := retry(ctx, func() (err error) { restored, err = store.Restore(ctx, entries, dry); return err }); err != nil {
		return err
	}
	for _, r := range restored {
		if _, err := fmt.Fprintf(cmd.OutOrStdout(), "%-24s  %s\n", r.Key, r.What); err != nil {
			return err
		}
		if r.Warning != "" {
			fmt.Fprintln(cmd.ErrOrStderr(), "regent: warning:", oneLine(r.Warning))
		}
	}
	return nil
}

// readBackup reads and checks the whole file before anything is written to the cluster.
func (t *target) readBackup(file string, in io.Reader) ([]kv.Entry, error) {
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return nil, usage("restore", "%w", err)
		}
		defer func() { _ = f.Close() }()
		in = f
	}
	var b backup
	d := json.NewDecoder(in)
	if err := d.Decode(&b); err != nil {
		return nil, usage("restore", "%s is not a backup: %w", file, err)
	}
	switch {
	case b.Schema != 1:
		return nil, usage("restore", "this version of regent can't read the backup %s: it has schema %d, expected 1", file, b.Schema)
	case b.Cluster != t.cluster:
		e := usage("restore", "%s is a backup of cluster %q, not of %q", file, b.Cluster, t.cluster)
		e.Hint = fmt.Sprintf("to restore that cluster, add: --cluster %s", b.Cluster)
		return nil, e
	}
	var entries []kv.Entry
	for _, k := range b.Keys {
		if k.Key == "" || len(k.Value) == 0 && len(k.Raw) == 0 {
			return nil, usage("restore", "%s is damaged: a key has no name or no value", file)
		}
		entries = append(entries, kv.Entry{Key: k.Key, Revision: policy.Revision(k.Revision), Value: compact(k)})
	}
	return entries, nil
}

// compact returns a value as it was stored, without the indentation of the file.
func compact(k backupKey) []byte {
	if len(k.Raw) > 0 {
		return k.Raw
	}
	text, err := json.Marshal(k.Value)
	if err != nil {
		return k.Value
	}
	return text
}
