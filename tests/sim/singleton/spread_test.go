package singleton

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/candidate"
)

// fleet is a program with several functions. Each function has a world of its own, with all its checks. The worlds keep in step.
type fleet struct {
	*world // the first one; it also makes the random choices
	worlds []*world
	names  []policy.App
	up     []*replica // the oldest first
}

// replica has one candidate in each world.
type replica struct {
	*candidate.Replica
	self       string
	candidates []*process
}

func newFleet(seed uint64, functions int, lease time.Duration) *fleet {
	f := &fleet{}
	for i := range functions {
		w := &world{Rand: rand.New(rand.NewPCG(seed, uint64(i))), claims: map[policy.Nonce]bool{}, leases: []time.Duration{lease}, lease: lease}
		w.extraWait = 5*time.Second + lease/2 // a cold start in which a planned rival has died
		w.loseBucket(0)
		f.worlds = append(f.worlds, w)
		f.names = append(f.names, policy.App(fmt.Sprint("f", i)))
	}
	f.world = f.worlds[0]
	return f
}

func (f *fleet) pass(d time.Duration) {
	const step = time.Millisecond
	for ; d > 0; d -= step {
		for _, w := range f.worlds {
			w.pass(step)
		}
	}
}

func (f *fleet) start() *replica {
	r, drift := &replica{self: f.newID()}, f.upTo(2000)-1000
	id := candidate.ReplicaID{Began: f.clock(&process{}).Wall, Nonce: policy.Nonce(r.self)}
	r.Replica = candidate.NewReplica(id, r.self, f.names)
	name, _ := candidate.ReplicaNode(r.self) // the text is short
	for i, w := range f.worlds {
		p, nonce := &process{drift: drift, born: w.now}, w.newID()
		w.disturb(0)
		w.add(p, candidate.Config{
			Name: f.names[i], Self: name, Process: policy.Nonce(nonce), Command: command, Lease: policy.NewLease(w.lease, 0),
			Clock: nonce, NewID: w.newID, Replica: r.Replica,
		})
		r.candidates = append(r.candidates, p)
	}
	f.up = append(f.up, r)
	return r
}

func (f *fleet) stop(r *replica) {
	f.up = slices.DeleteFunc(f.up, func(other *replica) bool { return other == r })
	for i, w := range f.worlds {
		w.disturb(0)
		w.deliver(r.candidates[i], candidate.Stop{})
		if run := w.running; run != nil && run.process == r.candidates[i] {
			w.after(w.upTo(20*time.Millisecond), func() { w.end(run, candidate.Succeeded) })
		}
	}
}

func (f *fleet) kill(r *replica) {
	f.up = slices.DeleteFunc(f.up, func(other *replica) bool { return other == r })
	for i, w := range f.worlds {
		w.kill(r.candidates[i], false)
	}
}

// loads returns how many functions each replica runs.
func (f *fleet) loads() []int {
	loads := make([]int, len(f.up))
	for i, w := range f.worlds {
		owner := slices.IndexFunc(f.up, func(r *replica) bool { return w.running != nil && w.running.process == r.candidates[i] })
		f.require(owner >= 0, "spread: %s does not run", f.names[i])
		loads[owner]++
	}
	return loads
}

func (f *fleet) requireEven(when string) {
	loads := f.loads()
	f.require(slices.Max(loads)-slices.Min(loads) <= 1, "spread: %v %s", loads, when)
}

// requireAllKnow checks what the replicas tell their programs.
func (f *fleet) requireAllKnow() {
	for _, r := range f.up {
		f.require(r.StoreWorks() && r.HasReadAll(), "state: %s is not ready", r.self)
		for i, w := range f.worlds {
			seen := r.Sight(f.names[i], w.clock(r.candidates[i]).Boot)
			isRight := "regent@"+seen.Owner == string(w.running.Self) && seen.Epoch == w.running.epoch
			f.require(isRight, "state: %s sees %+v, but %s runs it", r.self, seen, w.running.Self)
		}
	}
}

func (f *fleet) startsSoFar() (starts []int) {
	for _, w := range f.worlds {
		starts = append(starts, w.starts)
	}
	return starts
}

// coldStart starts three replicas: at the same moment, or a little apart.
func (f *fleet) coldStart(apart time.Duration) {
	for range 3 {
		f.start()
		f.pass(oneOf(f.world, 0, f.upTo(apart)))
	}
}

// eachFleet runs a story with several seeds, numbers of functions and leases.
func eachFleet(t *testing.T, story func(f *fleet)) {
	t.Parallel()
	for seed := range *flagSeeds / 8 {
		f := newFleet(seed, []int{30, 1, 2, 7}[seed%4], []time.Duration{20, 4, 8}[seed%3]*time.Second)
		func() {
			defer func() {
				if r := recover(); r != nil {
					if _, ok := r.(violation); !ok {
						panic(r)
					}
					t.Fatalf("seed %d at %v: %v", seed, f.now, r)
				}
			}()
			story(f)
		}()
	}
}

func TestSpreadOfNewReplicas(t *testing.T) {
	eachFleet(t, func(f *fleet) {
		f.coldStart(f.lease / 3)
		f.pass(f.lease * 5 / 4)
		f.requireEven("on a new bucket")
		f.requireAllKnow()
		for len(f.up) > 0 {
			f.stop(f.up[0])
			f.pass(time.Second)
		}
		f.coldStart(900 * time.Millisecond)
		f.pass(2500 * time.Millisecond)
		f.requireEven("on an existing bucket")
	})
}

// startAll returns after the cold start of three replicas.
func (f *fleet) startAll() {
	f.coldStart(0)
	f.pass(f.lease + time.Second)
}

func TestSpreadAfterAKill(t *testing.T) {
	eachFleet(t, func(f *fleet) {
		f.startAll()
		f.kill(oneOf(f.world, f.up...))
		f.pass(f.lease + 500*time.Millisecond)
		f.requireEven("after a kill")
		before := f.startsSoFar()
		f.start()
		f.pass(f.lease)
		f.require(slices.Equal(f.startsSoFar(), before), "spread: a new replica has taken a running function")
		f.requireAllKnow()
	})
}

func TestSpreadMovesAFunctionOnceInADeploy(t *testing.T) {
	eachFleet(t, func(f *fleet) {
		f.startAll()
		old := slices.Clone(f.up)
		f.Shuffle(len(old), func(i, j int) { old[i], old[j] = old[j], old[i] })
		for _, r := range old {
			f.start()
			f.pass(300 * time.Millisecond)
			f.stop(r)
			f.pass(200 * time.Millisecond)
			f.requireEven("in a deploy")
		}
		starts := f.startsSoFar()
		f.require(slices.Max(starts) == 2, "spread: the functions have started %v times", starts)
	})
}

func TestSpreadPassesOverADeadReplica(t *testing.T) {
	eachFleet(t, func(f *fleet) {
		f.startAll()
		youngest := f.start()
		f.pass(time.Second)
		f.kill(youngest)
		f.stop(f.up[0])
		f.pass(400 * time.Millisecond)
		f.requireEven("beside a dead replica")
	})
}

func TestACrashedFunctionIsCalledAgain(t *testing.T) {
	eachFleet(t, func(f *fleet) {
		crash := func() *process {
			run := f.running
			f.disturb(time.Minute)
			f.deliver(run.process, candidate.Returned{Ended: f.clock(run.process).Wall, Error: "boom"})
			f.end(run, candidate.Failed)
			return run.process
		}
		f.startAll()
		crashed := crash()
		f.pass(200 * time.Millisecond)
		f.require(f.running != nil && f.running.process != crashed, "crash: no other replica has taken over")

		late := f.start()
		f.pass(time.Second)
		last := late.Sight(f.names[0], f.clock(late.candidates[0]).Boot).Last
		f.require(last.Error == "boom", "state: a new replica sees the result %+v", last)

		for len(f.up) > 1 {
			f.stop(f.up[0])
			f.pass(time.Second)
		}
		for _, pause := range []time.Duration{time.Second, 2 * time.Second, 4 * time.Second} {
			crash()
			f.pass(pause * 9 / 10)
			f.require(f.running == nil, "crash: the pause is shorter than %v", pause)
			f.pass(pause/10 + 100*time.Millisecond)
			f.require(f.running != nil, "crash: the pause is longer than %v", pause)
		}
	})
}

// A storm also starts candidates that are no replicas, as a deploy from singleton.Run has them.
func TestReplicasInAStorm(t *testing.T) {
	eachFleet(t, func(f *fleet) {
		f.startAll()
		for range 3 {
			f.start()
			for _, w := range f.worlds {
				w.forgets = true
				w.storm()
			}
			f.pass(4 * f.lease)
		}
		for _, w := range f.worlds {
			w.settle(w.takeoverMax())
			w.require(w.running != nil || len(w.living) == 0, "takeover: nothing runs after the storm")
		}
	})
}
