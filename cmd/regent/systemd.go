package main

// This file tells systemd how a node is doing. See sd_notify(3).

import (
	"context"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/status"
)

// systemdStartMax limits how long "systemctl start" waits for a node that can't reach NATS. Errors such
// as a port in use come earlier, and make the start fail.
const systemdStartMax = 5 * time.Second

// watchedNode is the part of manager.Node that systemd hears about.
type watchedNode interface {
	Connected() <-chan struct{}
	Hangs() bool
}

// notifySystemd reports to systemd until ctx ends. READY=1 does not need a quorum, because the
// machines of a cluster must be able to boot one by one.
func notifySystemd(ctx context.Context, n watchedNode, describe func(context.Context) string) error {
	socket := os.Getenv("NOTIFY_SOCKET")
	if socket == "" {
		return nil
	}
	conn, err := net.Dial("unixgram", socket)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	every := time.Second
	send := func(message string) {
		_ = conn.SetWriteDeadline(time.Now().Add(every))
		_, _ = conn.Write([]byte(message)) // the next round repeats a lost message
	}
	defer send("STOPPING=1\nSTATUS=stopping")
	if !async.ReceiveWithin(ctx, n.Connected(), systemdStartMax) && ctx.Err() != nil {
		return nil
	}
	if usec, _ := strconv.Atoi(os.Getenv("WATCHDOG_USEC")); usec > 0 {
		every = min(every, time.Duration(usec)*time.Microsecond/4)
	}
	for running := true; running; running = bus.SleepToBeat(ctx, every) {
		limited, cancel := context.WithTimeout(ctx, every)
		message := "READY=1\nSTATUS=" + strings.ReplaceAll(describe(limited), "\n", " ")
		cancel()
		if !n.Hangs() {
			message += "\nWATCHDOG=1"
		}
		send(message)
	}
	return nil
}

// extendStop asks systemd for more time while apps are stopping, until ctx ends. A unit may need longer than the node's own
// TimeoutStopSec.
func extendStop(ctx context.Context, stopsApps func() bool) {
	conn, err := net.Dial("unixgram", os.Getenv("NOTIFY_SOCKET"))
	if err != nil {
		return
	}
	defer func() { _ = conn.Close() }()
	for running := true; running; running = async.Sleep(ctx, time.Second) {
		if stopsApps() {
			_ = conn.SetWriteDeadline(time.Now().Add(time.Second))
			_, _ = conn.Write([]byte("EXTEND_TIMEOUT_USEC=60000000\nSTATUS=stopping: waits for its apps. See: regent status"))
		}
	}
}

// describeNode returns the line for "systemctl status". It asks the store only if the node has no lease.
func describeNode(ctx context.Context, n *manager.Node) string {
	view := n.Unstable().View()
	if view.Session == "" {
		doc, err := n.Status(ctx)
		if err != nil {
			return "not connected to NATS yet. See: journalctl -u regent"
		}
		if !doc.Quorum.OK {
			return doc.Quorum.Problem()
		}
	}
	switch apps := n.WhichApplications(); {
	case len(view.Waiting) > 0:
		return string(n.Name()) + " waits for " + view.Waiting[0]
	case len(apps) == 0:
		return string(n.Name()) + " runs no app"
	case len(apps) > 5:
		return string(n.Name()) + " runs " + strconv.Itoa(len(apps)) + " apps"
	default:
		return string(n.Name()) + " runs " + status.Join(apps, ", ")
	}
}
