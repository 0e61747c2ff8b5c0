//go:build linux

package external

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/regent/regent/policy/audit/notice"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// pager is a webhook.
type pager struct {
	mu       sync.Mutex
	mode     string // "", "down", "hangs" or "picky"
	refused  int
	received []notice.Notice
}

func (p *pager) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var n notice.Notice
	err := json.NewDecoder(r.Body).Decode(&n)
	p.mu.Lock()
	mode := p.mode
	if mode == "picky" && n.Type != notice.Refused {
		p.refused++
		w.WriteHeader(http.StatusBadRequest)
	} else if (mode == "" || mode == "picky") && err == nil {
		p.received = append(p.received, n)
	} else {
		p.refused++
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	p.mu.Unlock()
	if mode == "hangs" {
		<-r.Context().Done()
	}
}

func (p *pager) set(mode string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mode, p.refused = mode, 0
}

func (p *pager) awaitRefusals(t *testing.T, n int) {
	t.Helper()
	wait.For(t, "a sender tries", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.refused >= n
	})
}

// gets waits for the next notices, and fails if they are others. A star marks a possible duplicate.
// With a question mark, the notice may have that mark or not.
func (p *pager) gets(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	defer func() {
		if !slices.EqualFunc(got, want, func(got, want string) bool {
			return got == strings.Replace(want, "?", "", 1) || got == strings.Replace(want, "?", "*", 1)
		}) {
			t.Fatalf("the receiver has got %q, want %q", got, want)
		}
	}()
	wait.For(t, "the notices arrive", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		for _, n := range p.received {
			got = append(got, strings.TrimSpace(fmt.Sprint(n.Type, map[bool]string{true: "*"}[n.Duplicate], " ", n.Node.Base())))
		}
		p.received = nil
		return len(got) >= len(want)
	})
}

func TestNotify(t *testing.T) {
	t.Parallel()
	s, p := newShop(t).open(), &pager{}
	hook := httptest.NewServer(p)
	t.Cleanup(hook.Close)
	var senders []*rig.Process
	send := func(args ...string) *rig.Process {
		sender := s.Begin(append([]string{"notify"}, args...)...)
		wait.For(t, "the sender is ready", func() bool { return strings.Contains(sender.Stderr(), "ready") })
		senders = append(senders, sender)
		return sender
	}
	webhook := []string{"--webhook", hook.URL + "/secret", "--events", "takeover"}
	move := func(to string) { s.must("takeover", "web", "--to", to+"@lxw") }

	s.must("notify", "--webhook", hook.URL, "--test")
	p.gets(t, "test")
	move("node3") // too early for the receiver
	s.waitEvents(`takeover +web +node3`)
	first, second := send(webhook...), send(webhook...)
	send("--app", "web", "--events", "takeover", "--", "sh", "-c", `{ echo "$REGENT_EVENT_TEXT"; cat; } >>notices`)
	move("node2")
	p.gets(t, "takeover node2")

	// The events outlast a receiver that is down, and the death of all senders.
	p.set("down")
	move("node1")
	s.waitEvents(`takeover +web +node1`) // notices come in the order in which events are stored
	move("node3")
	s.waitEvents(`(?s)takeover +web +node1.*takeover +web +node3`)
	p.awaitRefusals(t, 1)
	first.Terminate()
	second.Terminate()
	move("node2")
	p.set("")
	first = send(webhook...)
	p.gets(t, "takeover? node1", "takeover node3", "takeover node2") // a sender may have ended in the middle of an attempt

	p.set("picky")
	move("node1")
	p.gets(t, "refused node1")
	p.awaitRefusals(t, 2) // the sender offers the event once more after the stand-in

	// A sender dies while it waits for the answer.
	p.set("hangs")
	move("node3")
	p.awaitRefusals(t, 1)
	first.Kill()
	p.set("")
	send(webhook...)
	send(webhook...)
	p.gets(t, "takeover* node3")

	s.nodes["node1"].Kill()
	s.nodes["node2"].Kill()
	p.gets(t, "quorum_lost*", "quorum_lost*")
	for _, want := range []string{": takeover of web from node3@lxw to node2@lxw\n", `"type":"quorum_lost"`} {
		wait.For(t, "the command gets "+want, func() bool {
			text, _ := os.ReadFile(s.File("notices"))
			return strings.Contains(string(text), want)
		})
	}
	s.apps = nil // so that the node takes nothing over
	s.start("node2")
	p.gets(t, "quorum_back*", "quorum_back*")

	for _, sender := range senders {
		if strings.Contains(sender.Stderr(), "secret") {
			t.Errorf("the log has the URL:\n%s", sender.Stderr())
		}
	}
}
