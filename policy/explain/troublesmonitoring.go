package explain

import (
	"fmt"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Could alerts vanish in silence? A machine that joins gets the cluster's file, but not node.env or notify.env.

func (f *finder) monitoring() {
	f.refusingReceiver()

	const toNotify = "Copy /etc/regent/notify.env there, and run there: systemctl enable regent-notify && systemctl restart regent-notify"
	with, without, isUsual := f.watchedBy(func(m status.Monitoring) status.Presence { return m.Notifier })
	text := fmt.Sprintf("regent notify runs beside %s, but not beside %s", status.Join(with, ", "), status.Join(without, ", "))
	if isUsual {
		f.addForEach(without, trouble.Trouble{Kind: trouble.NoNotifier, Text: text, Advice: toNotify})
	} else if len(with) > 0 { // somebody may only try it out
		f.addForEach(without, trouble.Trouble{Kind: trouble.FewNotifiers, Text: text + ", so the loss of a machine may go unreported", Advice: toNotify})
	}

	with, without, isUsual = f.watchedBy(func(m status.Monitoring) status.Presence { return m.HTTP })
	if isUsual {
		f.addForEach(without, trouble.Trouble{
			Kind:   trouble.NoHTTP,
			Text:   fmt.Sprintf("the page and the metrics are served by %s, but not by %s", status.Join(with, ", "), status.Join(without, ", ")),
			Advice: "Add --http to REGENT_FLAGS in /etc/regent/node.env there, as on the other machines, and restart that node",
		})
	}
}

// refusingReceiver adds one trouble for the whole cluster, because all nodes hear the same notifiers.
func (f *finder) refusingReceiver() {
	for _, n := range f.Nodes {
		refusal := n.Monitoring.Refusal
		if refusal.Error == "" || n.State != status.NodeUp { // the report of a node that is down may be old
			continue
		}
		f.add(trouble.Trouble{
			Kind: trouble.ReceiverFails,
			Text: fmt.Sprintf("the receiver of regent notify on machine %s takes no messages: %s", refusal.Host, refusal.Error),
			Advice: "Repair the receiver. Or correct /etc/regent/notify.env on each machine, and run there: systemctl restart regent-notify. " +
				"That service then sends the waiting messages. If you run regent notify without --name, a new URL does not get them, so read: regent events",
		})
		return
	}
}

// watchedBy sorts the voters by whether they have something. On an external NATS, the nodes of the apps count instead.
// isUsual says that at least half of them have it.
func (f *finder) watchedBy(presence func(status.Monitoring) status.Presence) (with, without []node.Name, isUsual bool) {
	all := f.Quorum.Voters
	if len(all) == 0 {
		all = f.NeededNodes()
	}
	for _, name := range all {
		n := f.FindNode(name)
		switch p := presence(n.Monitoring); {
		case p == status.Present:
			with = append(with, name)
		case p == status.Missing && n.State == status.NodeUp:
			without = append(without, name)
		}
	}
	return with, without, len(with) > 0 && 2*len(with) >= len(all)
}
