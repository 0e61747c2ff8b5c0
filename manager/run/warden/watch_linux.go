package warden

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"time"

	"github.com/regent/regent/manager/run/lastresort"
	"github.com/regent/regent/manager/run/samehost"
	"github.com/regent/regent/policy/proof"
)

type watch struct {
	agent   *agent
	socket  net.Conn
	in      chan frame // closed when the socket has ended
	alarm   *alarm
	last    *lastresort.Timer // kills this process if it hangs
	connect Connect
	log     *slog.Logger

	proof   proof.Warden[samehost.Group]
	cert    Certifier
	cgroups string // directory of the agent's cgroups
}

func newWatch(pid int, connect Connect, log *slog.Logger) (*watch, error) {
	w := &watch{connect: connect, log: log, in: make(chan frame)}
	var err error
	if w.agent, err = openAgent(pid); err != nil {
		return nil, err
	}
	file := os.NewFile(fdSocket, "agent")
	if w.socket, err = net.FileConn(file); err != nil {
		return nil, fmt.Errorf("socket to the agent: %w", err)
	}
	_ = file.Close()
	if w.alarm, err = newAlarm(); err != nil {
		return nil, err
	}
	if w.last, err = lastresort.New(); err != nil {
		return nil, err
	}
	return w, nil
}

// connectTime is how long a warden usually needs to connect to the cluster.
const connectTime = 3 * time.Second

func (w *watch) run() error {
	go w.read(frames(w.socket))
	go w.alarm.ring()
	release := time.AfterFunc(connectTime, func() {
		if err := releaseStartupCode(); err != nil {
			w.log.Debug("memory", "err", err)
		}
	})
	defer release.Stop()
	for {
		select {
		case f, open := <-w.in:
			if !open {
				return w.killAndCertify()
			}
			if f.Bye {
				w.acknowledge(f.Seq)
				return nil
			}
			w.handle(f)
		case <-w.alarm.rung:
			if w.due() {
				return w.killAndCertify()
			}
		}
	}
}

// read passes on the agent's messages. After an invalid message it stops, as if the agent had died:
// the other end can't be trusted.
func (w *watch) read(lines *bufio.Scanner) {
	defer close(w.in)
	for lines.Scan() {
		f, err := decode(lines.Bytes())
		if err != nil {
			w.log.Error("socket", "err", err)
			return
		}
		w.in <- f
	}
}

func (w *watch) handle(f frame) {
	switch {
	case f.Run != nil:
		w.connectFor(*f.Run)
	case f.Credentials != nil:
		w.renew(f.Credentials)
	case f.Add != nil:
		w.proof.Add(*f.Add)
	case f.Gone != nil:
		w.proof.Gone(*f.Gone)
	case f.Arm != nil:
		w.arm(*f.Arm)
	case f.All:
		w.proof.All()
	}
	w.acknowledge(f.Seq)
}

func (w *watch) connectFor(r AgentRun) {
	w.proof.Meet(proof.Life{Node: r.Node, Agent: r.Agent, TTL: r.TTL})
	w.cgroups = r.Cgroups
	w.log = w.log.With("node", string(r.Node))
	cert, err := w.connect(r, w.log)
	if err != nil {
		w.log.Error("no connection to the cluster: if the node dies, other nodes wait for the end of its lease", "err", err)
		return
	}
	w.cert = cert
}

// renew replaces the credentials. If that fails, the old ones stay in use and may still work.
func (w *watch) renew(credentials json.RawMessage) {
	if w.cert == nil {
		return
	}
	if err := w.cert.Renew(credentials); err != nil {
		w.log.Error("credentials", "err", err)
	}
}

func (w *watch) arm(a arm) {
	w.proof.Arm(a.At)
	if err := errors.Join(w.alarm.set(a.At), w.last.Arm(a.Last)); err != nil {
		w.log.Error("alarm", "err", err)
	}
}

// ackMax limits how long an agent that does not read can block the warden.
const ackMax = 100 * time.Millisecond

func (w *watch) acknowledge(seq uint64) {
	text, err := encode(frame{Ack: seq})
	if err != nil {
		return // can't happen: the frame is small and valid
	}
	_ = w.socket.SetWriteDeadline(time.Now().Add(ackMax))
	_, _ = w.socket.Write(text) // read notices if the socket has ended
}

// drainGrace is extra time to read a message that has arrived already, on a busy host.
const drainGrace = 5 * time.Millisecond

// due reports whether the deadline has passed. It first reads waiting messages, because they may
// set a later deadline.
func (w *watch) due() bool {
	wait := time.NewTimer(drainGrace)
	defer wait.Stop()
	for w.deadlinePassed() {
		select {
		case f, open := <-w.in:
			if !open || f.Bye {
				return true
			}
			w.handle(f)
		case <-wait.C:
			return w.deadlinePassed()
		}
	}
	return false
}

func (w *watch) deadlinePassed() bool { return w.proof.Passed(samehost.Boottime()) }

// cause says why the agent ends. On a busy host the kernel may have killed the agent at its
// deadline before this warden could.
func (w *watch) cause() string {
	if w.deadlinePassed() {
		return "the lease of the node has ended"
	}
	return "the node has died"
}

// killAndCertify kills the agent and all groups, waits until they are gone, and then certifies it
// to the cluster.
func (w *watch) killAndCertify() error {
	why, begin, groups := w.cause(), time.Now(), w.proof.Groups()
	_ = w.last.Arm(0)
	w.killCgroups()
	w.kill(w.proof.Begin(samehost.Boottime()))
	if !w.proof.Met() {
		return nil // the agent died before it sent its AgentRun
	}
	verdict := w.awaitGone()
	killed := time.Since(begin)
	if verdict == proof.GiveUp {
		return errors.New("some processes survive SIGKILL: other nodes wait for the end of the lease")
	}
	w.log.Warn("node and apps are gone", "cause", why, "groups", groups, "took", killed)
	switch {
	case verdict == proof.Unknown: // this warden replaced another, and the agent died before it had sent all groups
		return errors.New("some processes of the node may be unknown: other nodes wait for the end of the lease")
	case w.cert == nil:
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), w.proof.Patience())
	defer cancel()
	if err := w.cert.Certify(ctx); err != nil {
		return fmt.Errorf("certify: %w", err)
	}
	w.log.Info("certified", "took", time.Since(begin)-killed)
	w.cert.Close()
	removeTree(w.cgroups)
	return nil
}

// killCgroups sends SIGKILL to all apps in cgroups with one write. No other kill may come before it:
// a thousand dying processes take the CPU from the warden for longer than the lease allows. The
// agent is stopped first, so that it does not take the end of its apps for crashes.
func (w *watch) killCgroups() {
	if w.cgroups != "" {
		w.agent.stop()
		samehost.Cgroup(w.cgroups).Kill()
	}
}

func (w *watch) kill(targets []proof.Target[samehost.Group]) {
	for _, t := range targets {
		if t.Agent {
			w.agent.kill()
			continue
		}
		killGroup(t.Group)
	}
}

// Pauses between checks of the killed processes, and the time until a warning.
const (
	checkPauseMin = 500 * time.Microsecond
	checkPauseMax = 20 * time.Millisecond
	warnAfter     = time.Second // SIGKILL normally takes milliseconds
)

// awaitGone waits until the agent and all groups are confirmed gone, or the warden gives up.
func (w *watch) awaitGone() proof.Verdict {
	w.agent.endsWithin(w.proof.Patience())
	pause, begin, warned := checkPauseMin, time.Now(), false
	for {
		var table samehost.Table
		gone := func(g samehost.Group) bool { return groupGone(g, &table) }
		targets, verdict := w.proof.Look(samehost.Boottime(), w.agent.endsWithin(0), gone)
		if verdict != proof.Wait {
			return verdict
		}
		if !warned && time.Since(begin) > warnAfter {
			warned = true
			w.log.Error("it survives SIGKILL", "agent gone", w.agent.endsWithin(0), "groups", w.proof.Groups())
		}
		time.Sleep(pause)
		pause = min(2*pause, checkPauseMax)
		w.kill(targets)
	}
}
