package manager

import (
	"cmp"
	"context"
	"path/filepath"
	"slices"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/policy/appdata"
	"github.com/regent/regent/internal/policy/rehearsal"
	"github.com/regent/regent/internal/policy/requests"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// newStamps connects the stamps of the apps' data to the node's other parts.
func (n *Node) newStamps() *storage.Stamper {
	return storage.NewStamper(storage.StamperSettings{
		Self: n.Name(), Open: func() (storage.Store, error) { return n.store.Bucket() }, Log: n.log,
		HasLease: func() bool { return n.agent.Fence() > clock{}.Now() },
		Highest: func(app policy.App) policy.Epoch {
			return cmp.Or((&status.Document{Apps: n.agent.Status().Apps}).FindApp(app), &status.App{}).LastStamped
		},
		GivenUp: func(app policy.App) node.Name { return n.agent.GivenUp(app) },
		Lost: func(app policy.App, epoch policy.Epoch, loss appdata.Loss) {
			n.agent.Note(audit.Event{Type: audit.DataLost, App: app, Node: n.Name(), From: loss.Holder, Epoch: epoch, Detail: loss.String(), Warning: true})
		},
		Remark: func(app policy.App, trouble string) {
			n.agent.Post(machine.Remarked{App: app, Kind: status.RemarkStamp, Text: trouble})
		},
	})
}

// newCopies connects the copies of the apps' data to the node's other parts.
func (n *Node) newCopies(stamper *storage.Stamper) *storage.Copies {
	c := storage.NewCopies(storage.CopiesSettings{
		Self: n.Name(), Dir: filepath.Join(n.dir.Path, "copies"), Stamps: stamper, Status: n.agent.Status, Log: n.log,
		Stream: func() storage.StreamSettings {
			return storage.StreamSettings{Conn: n.client.Conn, Cluster: n.client.Cluster, Self: n.Name(), Keys: n.cookies.Authority, Log: n.log}
		},
	})
	n.onClose(c.Close)
	return c
}

// acceptData lets the next start of an app's group use the data of this node.
func (n *Node) acceptData(ctx context.Context, name policy.App) error {
	doc := n.reporter.status(ctx)
	a := doc.FindApp(name)
	if a == nil {
		return service.Errorf(service.CodeUnknown, "there is no app %q", name)
	} else if why := requests.WhyNotAccept(a, n.Name()); why != "" {
		return service.Errorf(service.CodeRefused, "%s", why)
	}
	group := rehearsal.Group(a)
	var members []policy.App
	for _, member := range doc.Apps {
		holdsBack := slices.Contains(group, member.Follows) && member.Candidate(n.Name()).Incomplete
		if !slices.Contains(group, member.Name) && !holdsBack || !n.reloader.HasStamps(member.Name) && n.runners.Stamps.WhyNotUnnamed(member.Name, 0) == "" {
			continue
		}
		if err := n.reloader.CheckAcceptance(ctx, member.Name); err != nil {
			return service.Errorf(service.CodeRefused, "%v", err)
		}
		members = append(members, member.Name)
	}
	for _, member := range members {
		if err := n.runners.Stamps.Accept(ctx, member); err != nil {
			return service.Errorf(service.CodeUnavailable, "%v", err)
		}
	}
	if len(members) == 0 {
		return service.Errorf(service.CodeRefused, "%s has no data and no mount with a stamp on %s", name, n.Name())
	}
	return nil
}
