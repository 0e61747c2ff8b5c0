package main

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager/notify"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/audit/notice"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/kit/virtual"
)

// phone gets the messages of the notifiers of a story.
type phone struct {
	*story
	mu       sync.Mutex
	isOff    bool
	deafTo   string            // a machine that can't reach the phone
	events   []audit.EventType // if set, the notifiers send single events
	received []notice.Notice
}

func (p *phone) take(_ context.Context, n notice.Notice) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.isOff || n.Sender == p.deafTo {
		return context.DeadlineExceeded
	}
	p.received = append(p.received, n)
	return nil
}

func (p *phone) turnOff(isOff bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.isOff = isOff
}

// notifier starts a notifier on the machine of a node.
func (p *phone) notifier(beside node.Name) (link *virtual.Link, stop func()) {
	link = p.Server.Link()
	client := remote.Client{Service: service.Client{Conn: link.Connect(p.t), Cluster: "default"}, Local: []node.Name{beside}}
	o := notify.Options{
		Cluster: "default", Name: "phone", Self: policy.Nonce(fmt.Sprint(beside, time.Now().UnixNano())), Host: beside.Base(),
		Connect:  func(context.Context) (remote.Client, error) { return client, nil },
		Receiver: p.take, Logger: slog.New(slog.NewTextHandler(p.t.Output(), nil)),
	}
	o.Filter.Types = p.events
	o.Events = len(p.events) > 0
	ctx, cancel := context.WithCancel(p.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := notify.Run(ctx, o); err != nil {
			p.t.Error(err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	p.t.Cleanup(stop)
	return link, stop
}

// after lets time pass, and compares the level and the type of the new messages.
func (p *phone) after(span time.Duration, want ...string) (texts string) {
	p.t.Helper()
	time.Sleep(span)
	p.mu.Lock()
	defer p.mu.Unlock()
	var got []string
	for _, n := range p.received {
		got = append(got, fmt.Sprint(n.Level, " ", n.Type))
		texts += n.Text + "\n"
	}
	if !slices.Equal(got, want) {
		p.t.Fatalf("got %q, want %q:\n%s", got, want, texts)
	}
	p.received = nil
	return texts
}

func TestThreeNotifiersSendEachMessageOnce(t *testing.T) {
	tell(t, webOnThree, func(s *story) {
		p := &phone{story: s}
		_, stopFirst := p.notifier("n1@h")
		_, stopSecond := p.notifier("n2@h")
		p.notifier("n3@h")
		s.does("drain n1@h", 0)
		s.Nodes["n1@h"].Stop()
		time.Sleep(time.Minute)
		s.Boot("n1@h")
		time.Sleep(5 * time.Second)
		s.does("undrain n1@h", 0)
		s.does("takeover web --to n2@h", 0)
		p.after(3 * time.Minute)

		s.Nodes["n2@h"].Link.Cut()
		stopSecond()
		if text := p.after(time.Minute, "warning node_down"); !strings.Contains(text, "Clients of web are served again after a failover. n2@h") {
			t.Error(text)
		}

		// The end waits for the receiver, and outlasts a sender.
		p.turnOff(true)
		s.Nodes["n2@h"].Link.Mend()
		p.notifier("n2@h")
		time.Sleep(time.Minute)
		stopFirst()
		p.turnOff(false)
		p.after(20*time.Second, "ok resolved")
	})
}

func TestTheCheckNamesAMachineWithoutANotifier(t *testing.T) {
	tell(t, webOnThree, func(s *story) {
		p := &phone{story: s}
		time.Sleep(30 * time.Second)
		s.does("status --check", 0, "all is well")
		p.notifier("n1@h")
		time.Sleep(5 * time.Second)
		s.does("status --check", 0, "not beside n2@h, n3@h")
		p.notifier("n2@h")
		time.Sleep(5 * time.Second)
		s.does("status --check", 1, "not beside n3@h", "notify.env")
		p.after(4*time.Minute, "warning no_notifier")
		_, stop := p.notifier("n3@h")
		p.after(30*time.Second, "ok resolved")
		stop()
		time.Sleep(30 * time.Second)
		s.does("status --check", 1, "not beside n3@h")
	})
}

func TestANotifierWithoutAQuorumSpeaksForItself(t *testing.T) {
	tell(t, webOnThree, func(s *story) {
		p := &phone{story: s}
		first, _ := p.notifier("n1@h")
		second, _ := p.notifier("n2@h")
		p.notifier("n3@h")
		time.Sleep(5 * time.Second)
		first.Cut()
		second.Cut()
		time.Sleep(5 * time.Second)
		first.Mend()
		second.Mend()
		p.after(time.Minute)

		first.Cut()
		second.Cut()
		p.after(time.Minute, "critical quorum_lost", "critical quorum_lost")
		first.Mend()
		second.Mend()
		p.after(time.Minute, "ok quorum_back")
	})
}

func TestAReceiverThatTakesNothingFailsTheCheck(t *testing.T) {
	tell(t, webOnThree, func(s *story) {
		p := &phone{story: s, deafTo: "n1", isOff: true}
		for _, n := range []node.Name{"n1@h", "n2@h", "n3@h"} {
			p.notifier(n)
		}
		time.Sleep(5 * time.Second)
		s.Nodes["n3@h"].Link.Cut()
		time.Sleep(45 * time.Second)
		s.Nodes["n3@h"].Link.Mend()
		time.Sleep(2 * time.Minute)
		s.does("status --check", 1, "the receiver of regent notify on machine n1 takes no messages: context deadline exceeded")

		// n1 still can't reach the receiver, but the others deliver all. They add no message about the receiver.
		p.turnOff(false)
		p.after(30*time.Second, "warning node_down", "ok resolved")
		s.does("status --check", 0, "all is well")
		p.after(90 * time.Second)
	})
}

func TestOnlyALastingFailureOfAReceiverOfEventsFailsTheCheck(t *testing.T) {
	tell(t, webOnThree, func(s *story) {
		p := &phone{story: s, events: []audit.EventType{audit.Takeover}, isOff: true}
		_, stop := p.notifier("laptop@h") // it has no node beside it
		time.Sleep(5 * time.Second)
		s.does("takeover web --to n2@h", 0)
		time.Sleep(45 * time.Second)
		s.does("status --check", 0, "all is well")
		time.Sleep(40 * time.Second)
		s.does("status --check", 1, "on machine laptop takes no messages")
		p.turnOff(false)
		p.after(20*time.Second, "info takeover")
		s.does("status --check", 0, "all is well")

		p.turnOff(true)
		s.does("takeover web --to n3@h", 0)
		time.Sleep(85 * time.Second)
		s.does("status --check", 1, "takes no messages")
		stop()
		time.Sleep(45 * time.Second)
		s.does("status --check", 0, "all is well")
	})
}
