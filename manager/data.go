package manager

import (
	"context"
	"path/filepath"

	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/trouble"
)

// newStorage connects the stamps and the copies of the apps' data to the node's other parts.
func (n *Node) newStorage() *storage.Copies {
	stamper := storage.NewStamper(storage.StamperSettings{
		Self: n.Name(), Open: func() (storage.Store, error) { return n.store.Bucket() }, Log: n.log,
		HasLease: func() bool { return n.agent.Fence() > clock{}.Now() },
		Highest:  func(app policy.App) policy.Epoch { return n.runners.Copies.Steering(app).Highest },
		GivenUp:  func(app policy.App) appdata.Parting { return n.agent.LastStart(app).GivenUp },
		Group:    func(app policy.App) []policy.App { return n.agent.LastStart(app).Together },
		Lost: func(app policy.App, epoch policy.Epoch, loss appdata.GroupLoss) {
			n.agent.Note(audit.Event{Type: audit.DataLost, App: app, Node: n.Name(), From: loss.Span().Holder, Epoch: epoch, Detail: loss.String(), Warning: true})
		},
		Remark: func(app policy.App, text string) {
			n.agent.Post(machine.Remarked{App: app, Kind: trouble.Stamp, Text: text})
		},
	})
	c := storage.NewCopies(storage.CopiesSettings{
		Self: n.Name(), Dir: filepath.Join(n.dir.Path, "copies"), Vault: n.dir.Path + "-aside", Stamps: stamper, Log: n.log,
		Checked: func(app policy.App, r appdata.Report) { n.agent.Post(machine.DataChecked{App: app, Report: r}) },
		Paused:  n.metrics.CountCopyPause,
		Cluster: string(n.opts.Cluster), Accept: n.acceptData, Mounts: n.mountPaths,
		Together: func(app policy.App) []policy.App { return n.agent.Config().Together(app) },
		Stream: func() storage.StreamSettings {
			return storage.StreamSettings{Conn: n.client.Conn, Cluster: n.client.Cluster, Self: n.Name(), Keys: n.cookies.Authority, Log: n.log}
		},
	})
	n.onClose(c.Close)
	return c
}

func (n *Node) mountPaths() (paths []string) {
	for _, app := range n.agent.Config().Apps {
		for _, m := range app.Mounts {
			paths = append(paths, m.Path)
		}
	}
	return paths
}

func (n *Node) watchData(ctx context.Context) {
	n.runners.Copies.Watch(ctx, func() map[policy.App]storage.Data { return n.runners.DataOf(n.agent.Config()) })
}
