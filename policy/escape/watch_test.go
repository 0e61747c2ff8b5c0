package escape

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

// host is a machine with one watched app. Its clock ticks once a second.
type host struct {
	t       *testing.T
	watch   Watch
	now     uint64
	lastPID int
	clients []Client
	guests  []policy.Process
}

func (h *host) spawn() policy.Process {
	h.lastPID++
	return policy.Process{PID: h.lastPID, StartTime: h.now}
}

func (h *host) calls(line string) {
	c, ok := config.ClientOf(strings.Fields(line), "")
	if !ok {
		h.t.Fatalf("%s is no client", line)
	}
	h.clients = append(h.clients, Client{Process: h.spawn(), Client: c})
}

func (h *host) startsGuest() policy.Process {
	h.guests = append(h.guests, h.spawn())
	return h.guests[len(h.guests)-1]
}

func (h *host) ends(guest policy.Process) {
	h.guests = slices.DeleteFunc(h.guests, func(g policy.Process) bool { return g == guest })
}

// sight leaves the guests out when the node would.
func (h *host) sight() Sight {
	s := Sight{At: time.Duration(h.now) * time.Second}
	for _, c := range h.clients {
		c.Age = time.Duration(h.now-c.StartTime) * time.Second
		s.Clients = append(s.Clients, c)
	}
	if len(s.Clients) > 0 || h.watch.IsAlert() {
		s.Guests = slices.Clone(h.guests)
	}
	return s
}

func (h *host) run(seconds int) {
	for range seconds {
		h.now++
		h.watch.Look(h.sight())
	}
}

// restart ends the instance with its clients, and begins the next one.
func (h *host) restart() {
	h.clients = nil
	h.watch.Glimpse(h.sight())
	h.watch.End(h.sight())
	left := h.watch.Finding()
	h.watch = Watch{}
	h.watch.Inherit(left, h.sight().At)
}

func (h *host) want(program string, guests ...policy.Process) {
	h.t.Helper()
	if got, want := h.watch.Finding(), (policy.Escaped{Program: program, Guests: guests}); !got.Equal(want) {
		h.t.Fatalf("after %d s the finding is %v, want %v", h.now, got, want)
	}
}

func TestAContainerHoldsItsAppUntilItEnds(t *testing.T) {
	for name, lose := range map[string]func(*host){
		"the client is killed": func(h *host) { h.clients = nil },
		"the app restarts":     (*host).restart,
	} {
		t.Run(name, func(t *testing.T) {
			h := &host{t: t}
			h.startsGuest() // an older one
			h.run(1)
			h.calls("docker run bot")
			h.run(30) // the pull
			h.want("docker")
			own := h.startsGuest()
			h.run(5)
			later := h.startsGuest()
			h.run(5)
			h.ends(later)
			lose(h)
			h.run(3600)
			h.want("docker", own)
			h.ends(own)
			h.run(1)
			h.want("")
		})
	}
}

func TestShortCallsHoldNothing(t *testing.T) {
	for line, seconds := range map[string]int{"docker run --rm probe": 4, "docker exec db pg_isready": 14, "ssh host uptime": 14, "systemctl start redis": 14} {
		h := &host{t: t}
		for range 5 {
			h.calls(line)
			h.startsGuest() // of somebody else
			h.run(seconds)
			h.want("")
			h.clients = nil
		}
		h.run(1)
		h.restart()
		h.want("")
	}
}

func TestAPreparationHoldsItsAppOnlyWhileItRuns(t *testing.T) {
	for clientLingers := range 2 {
		h := &host{t: t}
		h.calls("docker run --rm migrate")
		other, own := h.startsGuest(), h.startsGuest() // at a boot, Docker starts all containers at once
		h.run(120)
		h.want("docker", other, own)
		h.ends(own)
		h.run(clientLingers)
		h.clients = nil
		h.run(10)
		h.want("")
		h.watch.Inherit(policy.Escaped{Program: "docker", Guests: []policy.Process{other}}, 0) // the record lags behind
		h.want("")
	}
}

func TestAYoungClientCountsIfItsGuestOutlivesTheApp(t *testing.T) {
	h := &host{t: t}
	h.calls("docker run bot")
	h.run(1)
	own := h.startsGuest()
	h.restart()
	h.want("docker", own)
	h.ends(own)
	h.restart() // a crash loop may move on
	h.want("")

	h = &host{t: t}
	h.calls("docker exec db pg_isready")
	h.startsGuest()
	h.run(1)
	h.restart()
	h.want("")
}

func TestWorkElsewhereHoldsThroughACrashLoopUntilTheAppRunsWithoutIt(t *testing.T) {
	h := &host{t: t}
	h.calls("ssh host ./bot")
	h.startsGuest() // not the work of ssh
	h.run(15)
	h.want("ssh")
	h.clients = nil
	for range 20 {
		h.run(3)
		h.restart()
		h.want("ssh")
	}
	h.calls("ssh host ./bot")
	h.run(14)
	h.want("ssh")
	h.clients = nil
	h.run(10)
	h.want("")
}

func TestAContainerThatComesBackAtABootKeepsItsAppInACrashLoop(t *testing.T) {
	h := &host{t: t}
	h.calls("docker run --restart=always bot")
	own := h.startsGuest()
	h.run(10)
	h.restart()
	h.ends(own)
	h.startsGuest()
	for range 5 {
		h.run(1)
		h.restart()
		h.want("docker")
	}
}

// The admin has stopped the app, has ended its container, and has mended its file.
func TestTheEndOfAnInheritedHoldIsNews(t *testing.T) {
	h := &host{t: t}
	h.calls("docker run bot")
	own := h.startsGuest()
	h.run(10)
	h.restart()
	h.ends(own)
	h.run(1)
	if found, isNew := h.watch.News(); found.IsSet() || !isNew {
		t.Errorf("the finding %v is new: %v", found, isNew)
	}
	if _, isNew := h.watch.News(); isNew {
		t.Error("it is new twice")
	}
}
