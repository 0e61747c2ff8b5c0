package machinetest

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// keptCluster gives myapp the key "copy_every". It stamps and copies with the real rules.
type keptCluster struct {
	*cluster
	record  appdata.Record
	copiers map[node.Name]*copier
	caution appdata.Caution
	starts  int
	losses  int // starts on an incomplete copy
}

// copier has the directory of one node.
type copier struct {
	*testNode
	kept     *keptCluster
	stamp    appdata.Stamp
	schedule appdata.Schedule
	told     appdata.Report
	blur     string

	early, last transfer
	attempt     *attempt // nil: none is under way
	upgrades    bool     // dpkg is at work
}

// transfer says how copies go.
type transfer struct {
	takes time.Duration
	fails bool
	blurs bool // the holder gets no instant
	hangs bool // no byte moves
}

type attempt struct {
	transfer
	source  appdata.Source
	from    *copier
	began   machine.Instant
	offered []appdata.Entry
}

const lookEvery = 200 * time.Millisecond

// keptOnN1 runs myapp on the first of three voters. The others have their first copies.
func keptOnN1(t *testing.T, changes ...func(*keptCluster)) *keptCluster {
	k := &keptCluster{cluster: clusterWith(t, startedAtBoot(distributedApp(myappSpec))), copiers: map[node.Name]*copier{}}
	k.caution.Searched = true
	k.voters, k.apps[0].HasData, k.see = 3, true, k.stampAt
	for _, n := range k.nodes {
		k.copiers[n.name] = &copier{testNode: n, kept: k}
	}
	for _, change := range changes {
		change(k)
	}
	for _, n := range k.nodes {
		k.copiers[n.name].bootAndLook()
	}
	k.run(10 * time.Second)
	k.wantOn("n1")
	k.starts = 0
	return k
}

func withDatabase(k *keptCluster) { k.caution.Database.Kind = "SQLite" }

func withWaitingDatabase(k *keptCluster) {
	withDatabase(k)
	k.caution.Waits = true
}

func (k *keptCluster) on(name string) *copier { return k.copiers[k.node(name).name] }

func (k *keptCluster) copiesGo(early, last transfer) {
	for _, c := range k.copiers {
		c.early, c.last = early, last
	}
}

func (k *keptCluster) date() policy.Time { return policy.Time(time.Duration(k.now).Milliseconds()) }

func (k *keptCluster) stampAt(s Seen) {
	c := k.copiers[s.Node]
	switch {
	case s.App != "myapp":
		return
	case s.What == SeenStart:
		c.stampStart()
	case s.What == SeenGone, s.What == SeenFailed:
		c.stamp = appdata.AtEnd(c.stamp.Later(k.date()))
	default:
		return
	}
	k.record.Dirs = map[string]appdata.Entry{"/data": {Stamp: c.stamp}}
}

func (c *copier) stampStart() {
	k, order := c.kept, c.runs[c.runOf("myapp")].start
	start := appdata.Start{Node: c.name, Epoch: order.Epoch, Now: k.date(), NewID: k.newID, GivenUp: order.GivenUp}
	start.Above = c.steering["myapp"].Highest
	entries, err := appdata.Begin(k.record, start, c.found())
	if err != nil {
		k.t.Fatalf("%s: %v\n%s", c.name, err, &k.trace)
	}
	k.starts++
	k.losses += len(appdata.Losses(k.record, start, c.found()))
	k.record.Bases = appdata.BasesAfter(k.record, c.found(), entries)
	c.stamp, c.attempt = entries[0].Stamp, nil
}

func (c *copier) found() []appdata.Found {
	return []appdata.Found{{Name: "/data", MaxLag: time.Hour, Kept: true, Stamp: c.stamp}}
}

func (c *copier) bootAndLook() {
	c.schedule, c.attempt, c.told = appdata.Schedule{}, nil, appdata.Report{}
	c.boot()
	c.look()
}

func (c *copier) look() {
	k, now := c.kept, time.Duration(c.kept.now)
	source := c.standby().Source()
	if c.attempt != nil && c.schedule.IsOutdated(source) {
		c.attempt = nil
	}
	if c.attempt == nil && now >= c.schedule.DueAt(source) {
		c.begin(source)
	} else if a := c.attempt; a != nil && k.now.Sub(a.began) >= a.takes {
		failure := c.commit(a)
		c.end(c.standby().Outcome(a.source, failure))
	}
	copied := c.schedule.Fill(now, appdata.CopyReport{Every: policy.Duration(source.Every), Blur: c.blur})
	if a := c.attempt; a != nil && !a.hangs {
		copied.Bytes = int64(k.now.Sub(a.began) / (2 * time.Second))
		copied.Running = copied.Bytes > 0
	}
	r := appdata.WithCopy(c.standby().Own, copied, k.caution)
	c.after(lookEvery, c.look)
	if r != c.told {
		c.told = r
		c.step(machine.DataChecked{App: "myapp", Report: r})
	}
}

func (c *copier) isInUse() bool { return slices.Contains(c.kept.hosts("myapp"), c.name.Base()) }

func (c *copier) standby() appdata.Standby {
	own := appdata.Judge(c.kept.record, c.name, c.found())
	return appdata.Standby{Steering: c.steering["myapp"], Record: c.kept.record, Own: own, Every: time.Minute, InUse: c.isInUse()}
}

func (c *copier) offer() ([]appdata.Entry, error) {
	if c.m == nil {
		return nil, errors.New("the holder is down")
	}
	moment := appdata.Moment{Node: c.name, Now: c.kept.date(), Unstamped: time.Hour, InUse: c.isInUse()}
	return appdata.Offer(c.kept.record, moment, c.found())
}

func (c *copier) begin(source appdata.Source) {
	c.schedule.Begin(time.Duration(c.kept.now), source)
	if c.standby().IsOvertaken(source) {
		c.end(appdata.ErrOvertaken)
		return
	}
	from := c.kept.copiers[source.Holder]
	if from == nil {
		c.end(nil)
		return
	}
	if c.upgrades {
		c.end(appdata.ErrPackages)
		return
	}
	offered, err := from.offer()
	if err != nil {
		c.end(c.standby().Outcome(source, err))
		return
	}
	c.attempt = &attempt{c.early, source, from, c.kept.now, offered}
	if source.Round.Last || offered[0].Final != 0 {
		c.attempt.transfer = c.last
	}
}

func (c *copier) commit(a *attempt) error {
	if a.fails {
		return errors.New("rsync has failed")
	}
	end, err := a.from.offer()
	if err != nil {
		return err
	}
	confirmed, err := appdata.Confirm(a.offered, end)
	if err != nil {
		return err
	}
	c.blur = ""
	if a.blurs && !appdata.AreFinal(confirmed) {
		c.blur = "the files keep changing"
	}
	if c.blur == "" || !c.kept.caution.KeepsInstant(c.standby().Own.Copy, a.source.Round) {
		if appdata.NeedsStampForCopy(confirmed, true) {
			a.from.stampForCopy()
		}
		c.stamp = appdata.Dated(confirmed[0].Stamp, a.offered[0].Time, c.blur == "")
	}
	return nil
}

func (c *copier) end(err error) {
	c.attempt = nil
	c.schedule.End(time.Duration(c.kept.now), err, appdata.FailureOf(err))
}

func (c *copier) stampForCopy() {
	if c.isInUse() {
		c.stamp = c.stamp.Later(c.kept.date())
		c.kept.record.Dirs = map[string]appdata.Entry{"/data": {Stamp: c.stamp}}
	}
}
