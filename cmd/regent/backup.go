package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

type backup struct {
	Schema   int         `json:"schema"` // version of the file format, always 1
	Cluster  string      `json:"cluster"`
	Taken    time.Time   `json:"taken"`
	Identity string      `json:"identity"` // identity of the bucket
	Keys     []backupKey `json:"keys"`
}

// backupKey is one record of a backup. A value that is not JSON is stored in Raw, as base64.
type backupKey struct {
	Key      string          `json:"key"`
	Revision policy.Revision `json:"revision"`
	Value    json.RawMessage `json:"value,omitempty"`
	Raw      []byte          `json:"raw,omitempty"`
}

func newBackup() *cobra.Command {
	var t target
	var app policy.App
	cmd := &cobra.Command{
		Use:   "backup PATH",
		Short: "Save an app's data, or the cluster's records",
		Long: `With --app, the directory PATH gets the data of the app and of its group, as it is at one moment.
The apps keep running. They need the key copy_every. Run the command as root on any of their
machines. PATH must be empty, or have an earlier backup of the app. Then only the changes are
written. To keep older backups, give PATH to a program such as restic.

Without --app, the file PATH gets the cluster's records, and - prints them. If the file exists,
it must be empty or an older backup. The records have the owner and the highest epoch of each
app, permissions given with --persist, the list of logins, stops, drains, pauses, and the
settings that all nodes share. They have no secrets, no history, and no data of apps.

Both need a quorum.`,
		Example: `  regent backup --app shop /var/backups/shop
  regent backup cluster.json
  regent backup - --server nats://nats.example:4222 --creds keeper.creds > cluster.json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("app") {
				return t.backUpApp(app, args[0])
			}
			if err := refuseDirectory(cmd, args[0]); err != nil {
				return err
			}
			return t.run(forFullAccess, func(ctx context.Context, c *client) error {
				t.addToHistory(ctx, "", "backup")
				b := backup{Schema: 1, Cluster: t.cluster}
				read := func(ctx context.Context) error { return c.withStore(ctx, b.readStore) }
				if err := c.unlessNoQuorum(ctx, read); err != nil {
					return err
				}
				text, err := json.MarshalIndent(b, "", "  ")
				if err != nil {
					return err
				}
				if args[0] == "-" {
					return printf(cmd, "%s\n", text)
				}
				if err := saveBackup(args[0], append(text, '\n')); err != nil {
					return err
				}
				return printf(cmd, "wrote %s: %s of cluster %s. It has no data of apps; for that, add --app APP\n", args[0], status.Counted(len(b.Keys), "key"), b.Cluster)
			})
		},
	}
	cmd.Flags().StringVar((*string)(&app), "app", "", "save the data of `APP` and of its group")
	t.bind(cmd)
	return cmd
}

// refuseDirectory is for a person who has forgotten --app.
func refuseDirectory(cmd *cobra.Command, path string) error {
	if info, err := os.Stat(path); err == nil && info.IsDir() && path != "-" {
		return usage(title(cmd), "%s is a directory", path).WithHint("for an app's data, add --app APP. For the cluster's records, name a file")
	}
	return nil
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

// saveBackup replaces an older backup only when the new one is complete. It follows a symbolic link.
func saveBackup(file string, text []byte) error {
	if target, err := filepath.EvalSymlinks(file); err == nil {
		file = target
	}
	switch old, err := os.Stat(file); {
	case err != nil: // a new file
	case !old.Mode().IsRegular(): // a device or a pipe
		return os.WriteFile(file, text, 0o600)
	case old.Size() > 0:
		if b, err := readBackup(file, nil); err != nil || b.Taken.IsZero() {
			return failure("backup", "%s exists and is not a readable backup", file).WithHint("choose another name, or remove that file first")
		}
	}
	if err := cred.WriteSecret(file, text); err != nil {
		return fmt.Errorf("write %s: %w", file, err)
	}
	return nil
}

func newRestore() *cobra.Command {
	var t target
	var app policy.App
	var dryRun, force bool
	cmd := &cobra.Command{
		Use:   "restore PATH",
		Short: "Bring back an app's data, or the cluster's records",
		Long: `With --app, the app and its group go back to the backup in the directory PATH. Run the command
as root on any of their machines. It shows what it will replace, and asks. It then stops the
group, sets the files aside that differ, and starts the group again. If it is cut short, the
group has all of its old data, or all of the backup.

Without --app, the file PATH brings back what the cluster has lost with all of its voters: the
epochs of apps, permissions given with --persist, logins and revocations, stops, drains and
pauses. First start the nodes, then restore, then start the apps. That never undoes a newer change:
  - If the cluster still has the record of an app, the app stays on its node.
  - Epochs never go down. A lost epoch continues 1,000,000 above its value in the backup.
  - The cluster keeps its lists of nodes. The command warns if the backup has other lists.
  - Sessions are not restored: each belongs to one run of a node.`,
		Example: `  regent restore --app shop /var/backups/shop
  regent restore cluster.json --dry-run
  regent restore cluster.json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if cmd.Flags().Changed("app") {
				return t.restoreApp(app, args[0], dryRun, force)
			}
			if err := refuseDirectory(cmd, args[0]); err != nil {
				return err
			}
			b, err := readBackup(args[0], cmd.InOrStdin())
			if err != nil {
				return usage("restore", "%w", err)
			}
			entries, err := b.entries(args[0], t.cluster)
			if err != nil {
				return err
			}
			return t.run(forFullAccess, func(ctx context.Context, c *client) error { return c.restore(ctx, entries, dryRun) })
		},
	}
	cmd.Flags().StringVar((*string)(&app), "app", "", "bring back the data of `APP` and of its group")
	cmd.Flags().BoolVar(&force, "force", false, "with --app: use a backup whose files have changed, or that lacks a directory")
	cmd.Flags().BoolP("yes", "y", false, "don't ask")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only print what the command would do")
	t.bind(cmd)
	return cmd
}

func (c *client) restore(ctx context.Context, entries []kv.Entry, dryRun bool) error {
	if !dryRun {
		c.addToHistory(ctx, "", "restore")
	}
	return c.withStore(ctx, func(ctx context.Context, s *kv.Store) error {
		restored, err := s.Restore(ctx, entries, dryRun) // a second try keeps what the first has restored
		if err != nil {
			return err
		}
		for _, r := range restored {
			printErr := printf(c.command, "%-24s  %s\n", oneLine(r.Key), oneLine(r.What))
			err = cmp.Or(err, printErr) // the warnings may still reach the user
			if r.Warning != "" {
				warnf(c.command, "%s", oneLine(r.Warning))
			}
		}
		return err
	})
}

// readBackup decodes a file. If the name is "-", it decodes the given input.
func readBackup(file string, input io.Reader) (b backup, _ error) {
	if file != "-" || input == nil {
		f, err := os.Open(file)
		if err != nil {
			return b, err
		}
		defer func() { _ = f.Close() }()
		input = f
	}
	if err := json.NewDecoder(input).Decode(&b); err != nil {
		return b, fmt.Errorf("%s is not a backup: %w", file, err)
	}
	return b, nil
}

// entries returns the backup's records. It checks all of them, so a damaged file is never partly
// restored.
func (b *backup) entries(file, cluster string) ([]kv.Entry, error) {
	switch {
	case b.Schema != 1:
		return nil, usage("restore", "this version of regent can't read the backup %s: it has schema %d, expected 1", file, b.Schema)
	case b.Cluster != cluster:
		hint := "to restore that cluster, add: --cluster " + b.Cluster
		return nil, usage("restore", "%s is a backup of cluster %q, not of %q", file, b.Cluster, cluster).WithHint(hint)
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
