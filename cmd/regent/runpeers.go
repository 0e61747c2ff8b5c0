package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/manager/singleton/campaign"
	"github.com/regent/regent/manager/singleton/foreground"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying/program"
	"github.com/regent/regent/policy/candidate"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
)

// "regent run --peers" runs a node without apps in its own process. That node is a voter.

const peersMax = 30 * time.Second // how long a peer waits for the others, at its start and at its end

// peer is one entry of --peers.
type peer struct {
	program.Address
	host string // an IPv6 address has no brackets
}

var notInLabel = lazy.Compile(`[^A-Za-z0-9_-]`)

// node returns the name of the peer's node. All names are short, because a cluster can't mix short and long names.
func (p peer) node() node.Name {
	return node.Name(fmt.Sprintf("peer%d@%s", p.Port, notInLabel.ReplaceAllString(p.host, "-")))
}

// isThisMachine reports whether the peer's address is on an interface. With ip_nonlocal_bind, a process can listen on any address.
func (p peer) isThisMachine() bool {
	probe, err := net.Listen("tcp", net.JoinHostPort(p.host, "0"))
	if err != nil {
		return false
	}
	defer func() { _ = probe.Close() }()
	ip := probe.Addr().(*net.TCPAddr).IP
	own, err := net.InterfaceAddrs()
	return err != nil || ip.IsLoopback() || slices.ContainsFunc(own, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(ip)
	})
}

func parsePeers(list []string) (peers []peer, _ error) {
	addresses, err := program.ParseAddresses(list)
	if err != nil {
		return nil, usage("--peers", "%v", err)
	}
	for _, a := range addresses {
		peers = append(peers, peer{a, strings.Trim(a.Host, "[]")})
	}
	if len(peers) != 3 && len(peers) != 5 {
		return nil, usage("--peers", "expected three or five hosts, because a majority must survive the loss of one").WithHint("use the same list on all machines")
	}
	return peers, nil
}

func peersConfig(peers []peer) (*config.Config, error) {
	var servers []node.Name
	hosts, addresses := map[string]string{}, map[node.Name]map[string]string{}
	for _, p := range peers {
		servers, hosts[p.node().Host()] = append(servers, p.node()), p.host
		addresses[p.node()] = map[string]string{"client": p.ForClients(), "cluster": p.ForVoters()}
	}
	text, _ := json.Marshal(map[string]any{"servers": servers, "hosts": hosts, "addresses": addresses}) // JSON is YAML
	return unstable.ParseConfig(text)
}

func (p peer) hasData() bool {
	dir, _ := unstable.DefaultDataDir(p.node())
	_, err := os.Stat(dir)
	return err == nil
}

// hasVoted reports whether this machine has been a peer of a service before. The command may then run elsewhere, and need this voter.
func (f *runFlags) hasVoted() bool {
	peers, _ := parsePeers(f.peers)
	return !f.job.Once && slices.ContainsFunc(peers, peer.hasData)
}

// voteWithoutProgram keeps the voter of a peer until its programs exist. A wrong path in a deployment must not take the quorum away.
func (f *runFlags) voteWithoutProgram(ctx context.Context, missing error, o *foreground.Options) error {
	if !f.seated.Load() {
		return missing
	}
	f.print(candidate.Note{Warning: true, Text: missing.Error() + ". This process only votes, and can't take over", Hint: "install the program, or start regent run again with the right line"})
	for missing != nil && bus.Sleep(ctx, time.Second) {
		missing = f.findPrograms(o)
	}
	return missing
}

// takeSeat returns a peer that is this machine, and that no other process runs. Closing the lock gives the seat up.
func takeSeat(peers []peer) (own peer, lock net.Listener) {
	// One machine may be several peers. Then a restarted candidate must find its old data.
	for _, p := range append(slices.DeleteFunc(slices.Clone(peers), func(p peer) bool { return !p.hasData() }), peers...) {
		if !p.isThisMachine() {
			continue
		}
		if lock, err := net.Listen("unix", "@regent/peer/"+p.ForClients()); err == nil {
			return p, lock
		}
	}
	return peer{}, nil
}

// joinPeers makes the flags name the peers, and runs a voter if this machine is one of them. If another process
// runs that voter, this process takes its place later.
func (f *runFlags) joinPeers(ctx context.Context, fail context.CancelCauseFunc) (stop func(), _ error) {
	peers, err := parsePeers(f.peers)
	if err != nil {
		return nil, err
	}
	voter := nodeFlags{Options: manager.Options{Shared: true, Settings: unstable.Settings{Cluster: f.cluster, Version: thisVersion().Version}, Logger: slog.New(slog.DiscardHandler)}}
	if _, err := f.cookie.LoadExisting(); errors.Is(err, os.ErrNotExist) {
		path, _ := f.cookie.path()
		const hint = "on one machine, run: regent cookie init. Then copy the file to the other machines"
		return nil, usage("--peers", "all peers need the same cookie, and %s does not exist", path).WithHint(hint)
	}
	if voter.Config, err = peersConfig(peers); err != nil {
		return nil, err
	}
	if err := f.cookie.readForNode(&voter.Options, ""); err != nil {
		return nil, err
	}
	own, lock := takeSeat(peers)
	f.seated.Store(lock != nil)
	for _, p := range peers {
		if url := "nats://" + p.ForClients(); p == own {
			f.server = url + "," + f.server
		} else {
			f.server += url + ","
		}
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx)) // the candidate needs the voter until it has ended
	var running sync.WaitGroup
	running.Go(func() {
		for ; lock == nil; own, lock = takeSeat(peers) {
			if !bus.Sleep(ctx, time.Second) {
				return
			}
		}
		f.seated.Store(true)
		defer func() { _ = lock.Close() }()
		if exit := f.runAsPeer(ctx, &voter, own, fail); exit.Code != exitOK {
			fail(campaign.Failure{Reason: candidate.GaveUp, Text: "--peers: " + exit.Reason, Hint: exit.Hint})
		}
	})
	return func() { cancel(); running.Wait() }, nil
}

func (f *runFlags) runAsPeer(ctx context.Context, voter *nodeFlags, own peer, fail context.CancelCauseFunc) manager.Exit {
	voter.Name, voter.cookieFile = string(own.node()), f.cookie.absolutePath()
	if net.ParseIP(own.host) == nil && own.host != "localhost" { // on Debian, the machine's own name means 127.0.1.1
		voter.Listen, voter.ClusterListen = unstable.OnAllInterfaces(own.ForClients()), unstable.OnAllInterfaces(own.ForVoters())
	}
	n, err := manager.New(voter.Options)
	if err != nil {
		return manager.Exit{Code: exitUsage, Reason: err.Error()}
	}
	f.voter.Store(n)
	go samehost.LockMemory()
	var announcing sync.WaitGroup
	defer announcing.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	announcing.Go(func() { voter.announce(ctx, n) })
	announcing.Go(func() { f.watchQuorum(ctx, n, fail) })
	return n.Run(ctx)
}

// jobPatience is how long a job waits for its peers.
func (f *runFlags) jobPatience() time.Duration { return max(f.job.Window, peersMax) }

// waitsForVoter reports whether a peer without a connection keeps trying. If it gave up, the other peers would wait for its voter.
func (f *runFlags) waitsForVoter(waited time.Duration) bool {
	return f.seated.Load() && (!f.job.Once || waited < f.jobPatience())
}

// watchQuorum warns of a lost quorum. It ends a job that has never seen a quorum when its window is over: the other
// peers may have finished the job, and then never come back.
func (f *runFlags) watchQuorum(ctx context.Context, n *manager.Node, fail context.CancelCauseFunc) {
	began, patience, hadQuorum := time.Now(), f.jobPatience(), false
	for last := ""; bus.SleepToBeat(ctx, 3*time.Second); {
		doc, err := n.Status(ctx)
		if err != nil || ctx.Err() != nil {
			continue
		}
		problem, starting := doc.Quorum.Problem(), !hadQuorum && time.Since(began) < peersMax && len(doc.Quorum.LostDisks) == 0
		if problem != "" && starting {
			problem = "waiting for the other peers. The first start needs all of them, and a later one a majority"
		}
		if problem != last {
			if last = problem; problem != "" {
				f.print(candidate.Note{Text: "--peers: " + problem, Warning: !starting})
			}
		}
		if hadQuorum = hadQuorum || doc.Quorum.OK; f.job.Once && !hadQuorum && time.Since(began) > patience {
			const hint = "the other peers may have finished the job and ended. If not, start all peers within that time, or raise --window"
			fail(campaign.Failure{Reason: candidate.GaveUp, Text: fmt.Sprintf("--peers: no quorum for %v, so the job has not run here", patience), Hint: hint})
			return
		}
	}
}

// keepVoting delays the end of a standby while the command on another peer needs this voter. Otherwise, when an operator
// stops all peers, the command would be killed before it has cleaned up.
func (f *runFlags) keepVoting(name policy.App, self node.Name) {
	n := f.voter.Load()
	if n == nil {
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, peersMax)
	defer cancel()
	for told := false; bus.Sleep(ctx, time.Second); { // in a second, the owner's record shows which standbys have left
		doc, err := n.Status(ctx)
		if err != nil || !candidate.NeedsVoter(&doc, name, self) {
			return
		}
		if !told {
			told = true
			f.print(candidate.Note{Text: fmt.Sprintf("waiting up to %v for the command to end on another peer, which needs this voter. To end now, send the signal again", peersMax)})
		}
	}
}
