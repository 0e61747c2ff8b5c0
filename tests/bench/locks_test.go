//go:build linux

package bench

import (
	"cmp"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// docs/measurements.md and tests/bench/results.md name these figures.
const (
	lockLease  = 15 * time.Second
	frozenFor  = 25 * time.Second // every tool with a lease has a new holder by then
	watchedFor = 45 * time.Second // a leader of client-go that has woken up has given up by then
	lockTries  = 3
)

// lockTool is one way to run a single copy. That copy writes the time to the file "pulses" in its directory, 50 times a second.
type lockTool struct {
	name    string
	server  string // empty if it needs none
	command func(server, lock string) []string
	ours    bool
}

// TestRunBesideOtherLocks measures what each tool does when its holder is killed, frozen or cut off. All tries run at
// the same time, because they only wait.
func TestRunBesideOtherLocks(t *testing.T) {
	measures(t)
	b := newLab(t, "cmd/regent", "tests/upgrade/pulse", "tests/bench/gosingleton")
	nats, etcd := strings.TrimPrefix(b.nats(), "nats://"), b.etcd().urls[0]
	lease, pulse := lockLease.String(), b.path("pulse")
	tools := []lockTool{
		{"`regent run`", nats, func(server, lock string) []string {
			return []string{b.path("regent"), "run", lock, "--server", server, "--lease", lease, "--", pulse, "pulses"}
		}, true},
		{"`singleton.Run`", nats, func(server, lock string) []string {
			return []string{b.path("gosingleton"), server, lock, lease, "pulses"}
		}, true},
		{"`etcdctl lock` " + versionOf("etcdctl", "version"), strings.TrimPrefix(etcd, "http://"), func(server, lock string) []string {
			return []string{"etcdctl", "--endpoints", server, "lock", "--ttl", fmt.Sprint(lockLease.Seconds()), lock, pulse, "pulses"}
		}, false},
		{"`flock`", "", func(_, lock string) []string { return []string{"flock", b.path(lock), pulse, "pulses"} }, false},
		{"client-go, Kubernetes " + versionOf("kube-apiserver", "--version"), b.kubernetes(etcd), func(server, lock string) []string {
			return []string{b.path("clientgo"), "https://" + server, lock, lease, "pulses"}
		}, false},
	}
	var tries []*lockTry
	start := func(try *lockTry, server string) *node {
		return b.background(b.tempDir("lock"), []string{"HOME=" + b.dir}, try.tool.command(server, try.lock)...)
	}
	for _, tool := range tools {
		for _, fault := range []string{"killed", "frozen", "cut off"} {
			for i := 0; i < lockTries && (fault != "cut off" || tool.server != ""); i++ {
				try := &lockTry{tool: tool, fault: fault, lock: fmt.Sprint("lock", len(tries))}
				try.old = start(try, proxy(t, tool.server, &try.link))
				tries = append(tries, try)
			}
		}
	}
	for _, try := range tries {
		wait.For(t, try.tool.name+" runs a copy", func() bool { return len(pulses(try.old)) > 0 })
		try.next = start(try, try.tool.server)
	}
	// The tries of a row begin at different times between two renewals. No tool renews less often than three times a lease.
	begin := time.Now().Add(quietAfter)
	for _, step := range []struct {
		after time.Duration
		do    func(*lockTry)
	}{{0, (*lockTry).hit}, {frozenFor, (*lockTry).thaw}, {watchedFor, (*lockTry).end}} {
		for i := range lockTries {
			time.Sleep(time.Until(begin.Add(step.after + time.Duration(i)*lockLease/3/lockTries)))
			for row := range slices.Chunk(tries, lockTries) {
				step.do(row[i])
				time.Sleep(settle / 10) // failovers at the same moment would slow one another
			}
		}
	}
	tab := &table{name: "locks", head: []string{"tool", "the holder is", "the old instance stops working after", "the next starts after", "two instances run"}}
	for row := range slices.Chunk(tries, lockTries) {
		tab.add(t, lockRow(t, row)...)
	}
	if !t.Failed() {
		tab.write(t)
	}
}

// lockTry is a holder, its standby and one fault.
type lockTry struct {
	tool         lockTool
	fault, lock  string
	old, next    *node
	link         link
	hitAt, endAt time.Time
}

func (l *lockTry) hit() {
	switch l.hitAt = time.Now(); l.fault {
	case "killed":
		_ = l.old.cmd.Process.Kill()
	case "frozen":
		_ = l.old.cmd.Process.Signal(syscall.SIGSTOP)
	default:
		l.link.cut.Store(true)
	}
}

func (l *lockTry) thaw() { _ = l.old.cmd.Process.Signal(syscall.SIGCONT) }

func (l *lockTry) end() { l.endAt = time.Now() }

// lockRow returns the cells for the tries of one tool and one fault.
func lockRow(t *testing.T, tries []*lockTry) []string {
	tool, fault := tries[0].tool, tries[0].fault
	var ends, starts, overlaps series // in seconds; only of the tries in which it has happened
	for _, try := range tries {
		old, next := pulses(try.old), pulses(try.next)
		last := old[len(old)-1]
		if last.Before(try.endAt.Add(-time.Second)) {
			ends = append(ends, max(last.Sub(try.hitAt), 0).Seconds())
		}
		if len(next) == 0 {
			continue
		}
		if next[0].Before(try.hitAt) {
			t.Errorf("%s: the standby has started before the fault", tool.name)
		}
		starts = append(starts, next[0].Sub(try.hitAt).Seconds())
		if i := slices.IndexFunc(old, next[0].Before); i >= 0 {
			overlaps = append(overlaps, last.Sub(old[i]).Seconds())
		}
	}
	if tool.ours && (len(overlaps) > 0 || len(starts) < len(tries)) {
		t.Errorf("%s, %s: two copies ran for %v s; the next started after %v s", tool.name, fault, []float64(overlaps), []float64(starts))
	}
	cell := func(s series, none string) string {
		if len(s) == 0 {
			return none
		}
		text := fmt.Sprintf("%.1f s", s.median())
		if s.median() < 1 {
			text = fmt.Sprintf("%.2f s", s.median())
		}
		if len(s) < len(tries) {
			text += fmt.Sprintf(" in %d of %d tries", len(s), len(tries))
		}
		return text
	}
	two := cell(overlaps, "")
	if len(ends) == 0 && len(overlaps) == len(tries) {
		two = "from then on"
	}
	if two != "" {
		two = "**" + two + "**"
	}
	return []string{tool.name, fault, cell(ends, "keeps working"), cell(starts, "does not start"), cmp.Or(two, "no")}
}

func pulses(n *node) (times []time.Time) {
	text, _ := os.ReadFile(filepath.Join(n.dir, "pulses"))
	for line := range strings.Lines(string(text)) {
		var ms int64
		if _, err := fmt.Sscan(line, &ms); err == nil && strings.HasSuffix(line, "\n") {
			times = append(times, time.UnixMilli(ms))
		}
	}
	return times
}

// link is the state of a proxy.
type link struct {
	cut   atomic.Bool  // the connections stay open but carry nothing
	bytes atomic.Int64 // carried in both directions
}

// proxy returns an address that leads to a server.
func proxy(t *testing.T, server string, via *link) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	carry := func(to, from net.Conn) {
		_, _ = io.Copy(linkWriter{to, via}, from)
		if via.cut.Load() {
			<-t.Context().Done()
		}
		_ = to.Close()
	}
	go func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			if far, err := net.Dial("tcp", server); err != nil {
				_ = near.Close()
			} else {
				go carry(near, far)
				go carry(far, near)
			}
		}
	}()
	return l.Addr().String()
}

type linkWriter struct {
	io.Writer
	*link
}

func (w linkWriter) Write(p []byte) (int, error) {
	if w.cut.Load() {
		return len(p), nil
	}
	w.bytes.Add(int64(len(p)))
	return w.Writer.Write(p)
}

// kubernetes builds the program clientgo, starts a kube-apiserver, and returns its address. Clients retry until it is ready.
func (b *lab) kubernetes(etcd string) string {
	if _, err := exec.LookPath("kube-apiserver"); err != nil {
		b.t.Fatalf("%v. Get it from https://kubernetes.io/releases/download, or from conda-forge's package kubernetes-server", err)
	}
	rig.Check(b.t, os.Symlink(rig.BuildIn(b.t, "clientgo", "."), b.path("clientgo")))
	dir, secure := b.tempDir("kubernetes"), port.Free(b.t, 1)[0]
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err == nil {
		err = errors.Join(
			os.WriteFile(dir+"/key", pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}), 0o600),
			os.WriteFile(dir+"/tokens", []byte("bench,bench,bench,system:masters\n"), 0o600))
	}
	if err != nil {
		b.t.Fatal(err)
	}
	b.background(dir, nil, "kube-apiserver", "--etcd-servers", etcd, "--cert-dir", ".", "--token-auth-file", "tokens",
		"--bind-address", "127.0.0.1", "--secure-port", fmt.Sprint(secure), "--advertise-address", "10.0.0.1", "--endpoint-reconciler-type", "none",
		"--service-account-issuer", "bench", "--service-account-key-file", "key", "--service-account-signing-key-file", "key")
	return fmt.Sprint("127.0.0.1:", secure)
}

// versionOf returns the last word of the first line that a command prints.
func versionOf(program, arg string) string {
	out, _ := exec.Command(program, arg).Output()
	first, _, _ := strings.Cut(string(out), "\n")
	return strings.TrimPrefix(first[strings.LastIndex(first, " ")+1:], "v")
}
