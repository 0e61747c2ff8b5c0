package manager

import (
	"context"

	"github.com/regent/regent/manager/internal/app/standbys"
)

// newStandbys connects rehearsals to the node's other parts. ctx ends when the node is told to stop.
func (n *Node) newStandbys(ctx context.Context) *standbys.Standbys {
	ctx, cancel := context.WithCancel(ctx)
	n.onClose(cancel)
	return standbys.New(ctx, standbys.Settings{
		Self: n.Name(), Agent: n.agent, Apps: n.reloader, Client: n.client, Open: n.bucket, Status: n.reporter.status, Log: n.log,
	})
}
