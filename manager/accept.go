package manager

import (
	"context"
	"slices"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access/requests"
)

// acceptData lets the next start of an app's group use the data of this node.
func (n *Node) acceptData(ctx context.Context, name policy.App) error {
	doc := n.reporter.status(ctx)
	a := doc.FindApp(name)
	if a == nil {
		return service.Errorf(service.CodeUnknown, "there is no app %q", name)
	} else if why := requests.WhyNotAccept(a, n.Name()); why != "" {
		return service.Errorf(service.CodeRefused, "%s", why)
	}
	group := requests.AcceptedWith(a)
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
	if len(members) == 0 && !a.IsHeld() { // the state machine accepts the loss of stranded state
		return service.Errorf(service.CodeRefused, "%s has no data and no mount with a stamp on %s", name, n.Name())
	}
	return nil
}
