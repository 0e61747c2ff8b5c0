package main

// What does "regent release" know about the data? A node keeps its notes current. If it has stopped, the others may still tell.

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/local"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy/appdata/leaving"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/status"
)

const (
	askClusterMax = 10 * time.Second // the removal of the package from the last machine waits this long in vain
	handOverMax   = 5 * time.Second  // how long another node may take to begin an app that this machine has just given up
)

// unitNote is the note of a unit or project. Without a unit, it is about a command with data.
type unitNote struct {
	leaving.Note
	unit string
}

func (n unitNote) isProject() bool { return strings.HasSuffix(n.unit, ".compose") }

// readUnitNotes returns the best that this machine can find out. withCommands adds the other apps with data.
func readUnitNotes(cmd *cobra.Command, units []string, withCommands bool) (notes []unitNote) {
	installed, err := manager.LoadConfig(filepath.Join(filepath.Dir(serviceCookie), "cluster.yaml"))
	if err != nil { // the notes must do
		installed = &config.Config{}
	}
	for _, unit := range units {
		notes = append(notes, unitNote{local.Note(unit), unit})
	}
	for _, app := range installed.Apps {
		fromFile := leaving.Note{App: app.Name, Data: leaving.PlaceOf(app)}
		i := slices.Index(units, app.Unit)
		switch {
		case i >= 0 && notes[i].App == "": // no node has left a note
			notes[i].Note = fromFile
		case app.Unit == "" && withCommands && fromFile.Data == leaving.Copies:
			notes = append(notes, unitNote{Note: fromFile})
		}
	}
	if slices.ContainsFunc(notes, unitNote.mayBeOld) {
		_ = askCluster(cmd, installed, notes) // a note that is not fresh says so
	}
	return notes
}

func (n unitNote) mayBeOld() bool { return n.App != "" && !n.Ended }

// askCluster brings the notes up to date, also on the disk.
func askCluster(cmd *cobra.Command, installed *config.Config, notes []unitNote) error {
	t := target{timeout: askClusterMax, quiet: true}
	t.bindLogin(&cobra.Command{}) // only for the defaults of its flags
	t.command = cmd
	if nodes, _, _ := localNodes(t); len(nodes) == 0 {
		t.server = strings.Join(serversOf(installed), ",")
	}
	return t.run(forRequests, func(ctx context.Context, c *client) error {
		doc, err := c.statusAfterHandOver(ctx, notes)
		if err != nil || !doc.Quorum.OK {
			return err
		}
		return c.withStore(ctx, func(ctx context.Context, s *kv.Store) error {
			for i := range notes {
				if err := notes[i].refresh(ctx, s, doc); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

// serversOf returns the URLs of the voters in a file.
func serversOf(c *config.Config) (urls []string) {
	addresses, _ := c.PortMap("", nil) // without them, the connection fails
	for _, a := range addresses {
		if a.Node != "" {
			urls = append(urls, "tls://"+a.Client)
		}
	}
	return urls
}

// statusAfterHandOver waits a moment for apps that are on their way to another node.
func (c *client) statusAfterHandOver(ctx context.Context, notes []unitNote) (doc *status.Document, err error) {
	remote.AwaitWithin(ctx, handOverMax, func() bool {
		doc, err = c.AwaitStatus(ctx)
		return err != nil || !slices.ContainsFunc(notes, func(n unitNote) bool { return isOnItsWay(doc.FindApp(n.App)) })
	})
	return doc, err
}

// isOnItsWay reports whether an app should run, but no owner may have stamped its data yet.
func isOnItsWay(a *status.App) bool {
	if a == nil || a.Local() || a.Job != nil {
		return false
	}
	return a.Wanted && a.State != status.AppRunning
}

func (n *unitNote) refresh(ctx context.Context, s *kv.Store, doc *status.Document) error {
	app := doc.FindApp(n.App)
	if app == nil {
		app = &status.App{}
	}
	if !n.mayBeOld() {
		return nil
	}
	stored, err := s.ReadStamps(ctx, n.App)
	if err != nil {
		return err
	}
	n.Note = n.Heard(stored.Record, app.Node)
	n.IsFresh = !isOnItsWay(app)
	if n.unit != "" {
		_ = local.WriteNote(n.unit, n.Note) // the old text says that it may be old
	}
	return nil
}
