package workload

import (
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/resource/floatingip"
	"github.com/regent/regent/policy/config"
)

// Resource is something that an instance holds from before its start until after its end.
type Resource interface {
	// Refusal returns an error if this node can never hold the resource.
	Refusal() error
	// Problems returns why Take would fail now. It changes nothing. The owner asks too, while it holds the resource.
	Problems() Problems
	// Take runs after the claim. If release is not nil, it runs when the body is gone, also after an error of Take.
	// In a planned stop, all releases are repeated while one of them fails.
	Take(Host, *run.Instance, run.Start) (release func() error, err error)
}

// resourceKinds has a function for each kind of resource, which returns an app's resources of that kind.
// An instance takes them in this order.
var resourceKinds = []func(Definition) []Resource{stateWatchOf, escapeWatchOf, disksOf, copyBarsOf, dataOf, cleanupOf, addressesOf, startTimeOf, announcementOf}

// cleanup is the promise that the app's cleanup command runs after the instance.
type cleanup struct{ Definition }

// cleanupOf gives every app a cleanup: one that was removed from the configuration may still have a failure.
func cleanupOf(d Definition) []Resource { return []Resource{cleanup{d.offDisks()}} }

func (d Definition) hasCleanup() bool { return len(d.Cleanup.Command) > 0 }

func (c cleanup) Refusal() error {
	if !c.hasCleanup() {
		return nil
	}
	return canCleanUp(c.Definition)
}

func (c cleanup) Problems() Problems {
	all := c.programProblems("cleanup", c.Cleanup.Command)
	if c.groupMayMount() { // the app's own mounts come too late: Take needs the program
		return c.unlessMountedLater(all)
	}
	return all
}

func (cleanup) Take(h Host, i *run.Instance, s run.Start) (func() error, error) {
	if h.cleanup == nil {
		return nil, nil
	}
	return h.cleanup.Arrange(i, s)
}

// addresses are one resource, so that they are taken at the same time.
type addresses []config.FloatingIP

func addressesOf(d Definition) []Resource {
	if len(d.FloatingIPs) == 0 {
		return nil
	}
	return []Resource{addresses(d.FloatingIPs)}
}

func (addresses) Refusal() error { return nil }

func (a addresses) Problems() (all Problems) {
	for _, ip := range a {
		all = append(all, unusableIf(floatingip.Check(ip), "floating_ip", ip.Address.Addr().String())...)
	}
	return all
}

func (a addresses) Take(h Host, i *run.Instance, s run.Start) (func() error, error) {
	return (&floatingip.Holder{IPs: a, Deadline: h.Deadline, Log: h.Log}).Take(i, s)
}
