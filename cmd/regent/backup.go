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
	Revision policy.Revision `json:"revision"`
	Value    json.RawMessage `json:"value,omitempty"`
	Raw      []byte          `json:"raw,omitempty"`
}

func newBackup() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Save the cluster's records in a file",
		Long: `Saves the cluster's records in FILE, or prints them if FILE is -. The apps keep running. The
cluster needs a quorum. If the command fails, an older FILE stays as it was.

The backup has the owner and the highest epoch of each app, permissions given with --persist,
the list of logins, and the specification. It has no secrets, no history, and no data of apps.`,
		Example: `  regent backup cluster.json
  regent backup - --server nats://nats.example:4222 --creds keeper.creds > cluster.json`,
		Args: arguments(false, "FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return t.withClient(cmd, func(ctx context.Context, c *client) error {
				t.record(ctx, "", "backup", cmd.ErrOrStderr())
				b := backup{Schema: 1, Cluster: t.cluster}
				if err := c.withStore(ctx, b.readStore); err != nil {
					return err
				}
				if args[0] == "-" {
					return writeBackup(cmd.OutOrStdout(), b)
				}
				if err := saveBackup(args[0], b); err != nil {
					return err
				}
				_, err := fmt.Fprintf(cmd.OutOrStdout(), "wrote %s: %s of cluster %s\n", args[0], counted(len(b.Keys), "key"), b.Cluster)
				return err
			})
		},
	}
	t.bind(cmd)
	return cmd
}

func (b *backup) readStore(ctx context.Context, s *kv.Store) error {
	entries, err := s.Entries(ctx)
	b.Taken, b.Identity, b.Keys = time.Now().UTC().Truncate(time.Millisecond), string(s.Identity()), nil
	for _, e := range entries {
		k := backupKey{Key: e.Key, Revision: e.Revision, Value: e.Value}
		if !json.Valid(e.Value) {
			k.Value, k.Raw = nil, e.Value
		}
		b.Keys = append(b.Keys, k)
	}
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
	defer func() { _ = os.Remove(f.Name()) }() // does nothing after the rename
	if err := errors.Join(writeBackup(f, b), f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), file)
}

func newRestore() *cobra.Command {
	var t target
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Bring back lost records from a backup",
		Long: `Brings back what the cluster has lost: the epochs of apps, permissions given with --persist,
logins and revocations. First start the nodes, then restore, then start the apps.

The command never undoes a newer change:
  - An app that has a record stays where it is.
  - Epochs never go down. A lost epoch continues 100,000 above its value in the backup.
  - The cluster keeps its lists of nodes. The command warns if the backup has other lists.
  - Sessions are not restored: each belongs to one run of a node.`,
		Example: `  regent restore cluster.json --dry-run
  regent restore cluster.json`,
		Args: arguments(false, "FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			entries, err := t.readBackup(args[0], cmd.InOrStdin())
			if err != nil {
				return err
			}
			var restored []kv.Restored
			err = t.withClient(cmd, func(ctx context.Context, c *client) error {
				if !dryRun {
					t.record(ctx, "", "restore", cmd.ErrOrStderr())
				}
				return c.withStore(ctx, func(ctx context.Context, s *kv.Store) (err error) {
					restored, err = s.Restore(ctx, entries, dryRun) // a second try keeps what the first has restored
					return err
				})
			})
			if err != nil {
				return err
			}
			for _, r := range restored {
				_, err = fmt.Fprintf(cmd.OutOrStdout(), "%-24s  %s\n", r.Key, r.What)
				if r.Warning != "" {
					fmt.Fprintln(cmd.ErrOrStderr(), "regent: warning:", oneLine(r.Warning))
				}
			}
			return failed("restore", err)
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only print what the command would do")
	t.bind(cmd)
	return cmd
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
	switch err := json.NewDecoder(in).Decode(&b); {
	case err != nil:
		return nil, usage("restore", "%s is not a backup: %w", file, err)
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
		if len(k.Raw) == 0 {
			k.Raw, _ = json.Marshal(k.Value) // removes the indentation; the decoder has checked the value
		}
		entries = append(entries, kv.Entry{Key: k.Key, Revision: k.Revision, Value: k.Raw})
	}
	return entries, nil
}
