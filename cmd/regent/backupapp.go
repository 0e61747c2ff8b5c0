package main

// This file has "regent backup --app" and "regent restore --app". backup.go has the same commands for the cluster's records.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/cmd/regent/internal/nodefile"
	"github.com/regent/regent/manager/local"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
)

// checkDataArguments refuses what only a backup of the records takes.
func (t *target) checkDataArguments(app policy.App, dir string) error {
	if _, err := policy.ParseApp(string(app)); err != nil {
		return usage("--app", "%w", err)
	}
	if dir == "-" || dir == "" {
		return usage(title(t.command), "with --app, the backup is a directory. Name one, such as /var/backups/%s", app)
	}
	if info, err := os.Stat(dir); err == nil && !info.IsDir() {
		return usage(title(t.command), "%s is a file, but with --app the backup is a directory. Name a directory", dir)
	}
	if t.server != "" || t.context != "" {
		return usage(title(t.command), "with --app, the command uses the node on this machine. Leave out --server and --context")
	}
	if _, err := bus.ParseCluster(t.cluster); err != nil {
		return usage("--cluster", "%w", err)
	}
	return nil
}

// dataError adds the way out if the command has found no node.
func (t *target) dataError(err error) error {
	e := failure(title(t.command), "%w", err)
	switch {
	case !errors.Is(err, local.ErrNoCopies):
		return e
	case nodefile.ServiceRuns() && os.Getuid() != 0:
		return e.WithHint("run the command with sudo")
	}
	return e.WithHint("run the command on a machine of the app. The app needs the key copy_every, and the node regent 0.8.0 or later")
}

// backUpApp needs no login, because the node answers only its own user.
func (t *target) backUpApp(app policy.App, dir string) error {
	if err := t.checkDataArguments(app, dir); err != nil {
		return err
	}
	ctx, cancel := t.withTimeout()
	defer cancel()
	done := waitsFor(ctx, remote.Wait{Text: "the backup", Expected: true})
	made, err := local.BackUp(ctx, t.cluster, app, dir)
	done()
	if err != nil {
		return t.dataError(err)
	}
	return printf(t.command, "wrote %s: %s\n", dir, backupText(made))
}

func backupText(b appdata.Backup) string {
	var apps []policy.App
	for _, dir := range b.Dirs {
		apps = append(apps, dir.App)
	}
	files, bytes := b.Total()
	const text = "the data of %s as at %s (%s, %s)"
	return fmt.Sprintf(text, status.ListOf(slices.Compact(apps)), b.Time.Local().Format(time.DateTime+" MST"), status.Counted(int(files), "file"), appdata.SizeWords(bytes))
}

func (t *target) restoreApp(app policy.App, dir string, dryRun, force bool) error {
	if err := t.checkDataArguments(app, dir); err != nil {
		return err
	}
	return t.run(forRequests, func(ctx context.Context, c *client) error {
		doc, a, err := c.AppStatus(ctx, app)
		if err != nil {
			return err
		}
		done := waitsFor(ctx, remote.Wait{Text: "the check of the backup", Expected: true})
		r, err := local.PrepareRestore(ctx, t.cluster, app, dir)
		done()
		if err != nil {
			return t.dataError(err)
		}
		defer r.Close()
		if len(r.Flaws) > 0 && !force {
			const hint = "fetch the whole backup again into an empty directory, as root, and keep the numbers of its owners. If you have changed its files yourself, as by opening a database, add --force"
			return failure("restore", "%s", r.Flaws[0]).WithHint(hint)
		}
		if len(r.Left) > 0 && !force {
			left := r.Present[r.Left[0]]
			return failure("restore", "%s of %s has files, but is not in the backup", left.Path, left.App).
				WithHint("to keep those files beside the older data of the backup, add --force")
		}
		for _, flaw := range r.Flaws {
			warnf(t.command, "%s", flaw)
		}
		plan := explain.RestoreOf(doc, a, r.Node)
		if plan.Refusal != "" {
			return failure("restore", "%s", plan.Refusal)
		}
		if err := printf(t.command, "%s", restorePreview(r, plan)); err != nil || dryRun {
			return err
		}
		if err := confirm(t.command, "Restore the backup?"); err != nil {
			return err
		}
		return c.restoreData(ctx, r, plan)
	})
}

func restorePreview(r *local.Restore, plan explain.Restore) string {
	lines := []string{"The backup has " + backupText(r.Backup) + "."}
	for i, dir := range r.Present {
		if slices.Contains(r.Places, i) {
			lines = append(lines, fmt.Sprintf("It replaces %s of %s on %s.", dir.Path, dir.App, r.Node))
		} else {
			lines = append(lines, fmt.Sprintf("It leaves %s of %s as it is, because the backup lacks that directory.", dir.Path, dir.App))
		}
	}
	lines = append(lines, plan.Lines...)
	for i, line := range lines {
		lines[i] = oneLine(line)
	}
	return strings.Join(lines, "\n") + "\n"
}

// restoreData starts the group again after a failure too, and after Ctrl-C. It then has its old data.
func (c *client) restoreData(ctx context.Context, r *local.Restore, plan explain.Restore) error {
	failed := c.orderQuietly(ctx, plan.Stop(), plan.Stops)
	if failed == nil {
		done := waitsFor(ctx, remote.Wait{Text: "the restore", Expected: true})
		failed = r.Do(ctx)
		done()
		if errors.Is(failed, local.ErrMayBeRestored) && !r.Holds { // the start would give the present data up for that node's copy
			return failure("restore", "%w", failed).WithHint("run the command again, and only then: regent start " + string(plan.App))
		}
	}
	failed = restoreError(failed)
	var printErr error
	if failed == nil {
		entry := fmt.Sprintf("restore the data of %s as at %s", plan.App, r.Backup.Time.UTC().Format(time.RFC3339))
		c.addToHistory(context.WithoutCancel(ctx), r.Node, entry) // only now, so that the history has no restore that has failed
		printErr = printf(c.command, "restored the data on %s. To see the files that it has replaced, run: regent aside\n", r.Node)
	}
	if ctx.Err() != nil { // the command must not seem to ignore Ctrl-C
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), service.AskMax)
		defer cancel()
	}
	startErr := c.startAfterRestore(ctx, plan)
	if failed != nil && startErr != nil {
		warnf(c.command, "%s does not run again yet. If it stays stopped, run: regent start %[1]s", plan.App)
	}
	return cmp.Or(failed, startErr, printErr)
}

func restoreError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, local.ErrMayBeRestored):
		return failure("restore", "%w", err).WithHint("to be sure, run the command again")
	}
	return failure("restore", "nothing was restored, and the data is as it was: %v", err) // without the hint of a stop, which may go on
}

func (c *client) startAfterRestore(ctx context.Context, plan explain.Restore) error {
	if plan.Start == "" {
		return printf(c.command, "%s stays stopped. To start it, run: regent start %[1]s\n", plan.App)
	}
	// The old data may have made the app fail there, and no other node may start it now.
	if err := c.orderQuietly(ctx, explain.Action{Verb: service.VerbReset, App: plan.Start}, plan.Resets); err != nil {
		warnf(c.command, "%v", err)
	}
	o, err := c.Prepare(ctx, explain.Action{Verb: service.VerbStart, App: plan.Start, KeepStops: true})
	if err != nil {
		return err
	}
	return carryOut(ctx, c, o)
}

func (c *client) orderQuietly(ctx context.Context, a explain.Action, isNeeded bool) error {
	if !isNeeded {
		return nil
	}
	o, err := c.Prepare(ctx, a)
	if err == nil {
		_, err = o.Do(ctx, nil)
	}
	return err
}
