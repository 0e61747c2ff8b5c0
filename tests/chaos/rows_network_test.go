//go:build linux

package chaos

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/regent/regent/tests/kit/wait"
)

// networkRows returns the faults that cut links between hosts, drop frames or delay frames.
func networkRows() []row {
	return []row{
		{name: "pair", what: "the link between the owner and one node is cut", do: func(r *run) {
			r.strike(func(m *member) { r.must(r.net.between(r.host(), r.other())) })
			r.stays(3 * lease.TTL)
			r.heal()
			r.rest()
		}},
		{name: "deaf", short: true, what: "nothing reaches the owner's machine", do: func(r *run) {
			r.strike(func(m *member) { r.must(r.net.cut(r.net.everybody(), []int{r.host()})) })
			r.moves()
			if !wait.Within(3*time.Second, func() bool { return r.current(r.old).End() != 0 }) { // the observer still reaches it
				r.fail("slow", "%s is still frozen beside its successor", r.old)
			}
			r.heal()
			r.rest()
		}},
		{name: "mute", what: "nothing leaves the owner's machine", do: func(r *run) {
			r.strike(func(m *member) { r.must(r.net.cut([]int{r.host()}, r.net.everybody())) })
			r.moves()
			r.heal()
			r.rest()
		}},
		{name: "split", short: true, what: "all hosts are cut off", do: func(r *run) {
			r.strike(func(m *member) { r.must(r.net.pause()) })
			time.Sleep(2 * lease.TTL)
			if alive := r.rec.alive("one"); len(alive) > 0 {
				r.fail("I4", "%v runs without a majority, %v after the cut", alive[0], 2*lease.TTL)
			}
			r.heal()
			r.rest()
			r.kept()
		}},
		{name: "flap", what: "the owner's machine is cut off eight times, for 0.7 s each", do: func(r *run) {
			before := len(r.rec.instances("one"))
			r.strike(func(m *member) {
				for range 8 {
					r.must(r.net.isolate(m.host.i))
					time.Sleep(700 * time.Millisecond)
					r.must(r.net.heal())
					time.Sleep(700 * time.Millisecond)
				}
			})
			r.heal()
			r.rest()
			r.note("the app moved %d times", len(r.rec.instances("one"))-before)
		}},
		{name: "carrier", what: "the owner's link loses its carrier eight times, for 1.2 s each", do: (*run).losesCarrier},
		{name: "loss", short: true, what: "every fifth packet is lost", do: func(r *run) {
			before := len(r.rec.instances("one"))
			r.strike(func(m *member) { r.must(r.net.lose(20)) })
			r.obs.follow(15 * time.Second)
			r.heal()
			r.rest()
			r.note("the app moved %d times", len(r.rec.instances("one"))-before)
		}},
		{name: "delay", what: "every packet is 40 to 60 ms late, each way", plan: plan{wired: true}, do: func(r *run) {
			r.strike(func(m *member) { r.net.delay(20*time.Millisecond, 10*time.Millisecond) })
			r.stays(15 * time.Second)
			r.heal()
			r.rest()
		}},
		{name: "skew", what: "the owner's machine is cut off; its lease is twice the others'", plan: plan{yaml: simply(ranked), lease: map[int]string{1: "6s"}}, do: func(r *run) {
			r.strike(func(m *member) { r.must(r.net.isolate(m.host.i)) })
			r.moves()
			r.heal()
			r.rest(1)
		}},
		{name: "client", short: true, what: "the owner is no voter; its voter is cut off from the other voters, and the owner restarts", plan: onClient(3), do: func(r *run) {
			voter := r.voterOf(4)
			r.strike(func(*member) { r.must(r.net.part([]int{voter}, []int{1, 2, 3})) })
			r.stays(lease.TTL)
			r.doom(r.nodes[4])
			send(syscall.SIGTERM, r.nodes[4].pid())
			r.must(r.nodes[4].wait(wait.Patience))
			r.boot(4) // it tries the same voter first
			wait.For(r.t, "the app runs again", func() bool { return len(r.rec.alive("one")) == 1 })
			r.heal()
			r.rest(4)
		}},
		{name: "client-two", what: "the owner is no voter; its voter and one more of five are cut off from the other voters", plan: onClient(5), do: func(r *run) {
			voters := []int{1, 2, 3, 4, 5}
			for _, second := range voters { // the owner has a spare connection to some of them
				pair := []int{r.voterOf(6), second}
				r.strike(func(*member) { r.must(r.net.part(pair, voters)) })
				r.stays(2 * lease.TTL)
				r.heal()
				r.rest(6)
			}
		}},
	}
}

// onClient returns a cluster of so many voters and one more node. Only that node may run the app.
func onClient(voters int) plan {
	var names []string
	for i := range voters {
		names = append(names, nodeName(i+1))
	}
	text := fmt.Sprintf("servers: [%s]\ndistributed: [{app: one, timeout: 0s, nodes: [%s]}]\n", strings.Join(names, ", "), nodeName(voters+1))
	return plan{nodes: voters + 1, yaml: simply(text)}
}

// voterOf returns the number of the voter that a node has last connected to.
func (r *run) voterOf(i int) int { return r.index(r.serverOf(i)) }

// serverOf returns the name of the server that a node has last connected to.
func (r *run) serverOf(i int) string {
	log, err := os.ReadFile(r.nodes[i].log)
	r.must(err)
	all := regexp.MustCompile(`"connected to NATS".* server=(\S+)`).FindAllSubmatch(log, -1)
	return string(all[len(all)-1][1])
}

// part cuts some hosts off from the others of a group. Hosts outside the group still reach them.
func (w *network) part(some, group []int) error {
	others := slices.DeleteFunc(slices.Clone(group), func(i int) bool { return slices.Contains(some, i) })
	return errors.Join(w.cut(some, others), w.cut(others, some))
}

// host is the number of the host with the fault. other is the number of another host.
func (r *run) host() int  { return r.victim }
func (r *run) other() int { return r.victim%3 + 1 }
