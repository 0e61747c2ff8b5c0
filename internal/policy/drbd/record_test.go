package drbd

import (
	"slices"
	"testing"
)

var (
	mine, mineBefore, theirs = Copy{"a", "2"}, Copy{"a", "1"}, Copy{"b", "7"}

	both       = Record{First: theirs, Second: mine}
	bothBefore = Record{First: mineBefore, Second: theirs}
	onlyMe     = Record{First: mine}
	onlyBefore = Record{First: mineBefore}
	syncing    = Record{First: mine, Resync: true}
	syncBefore = Record{First: mineBefore, Resync: true}
	onlyThem   = Record{First: theirs}
)

func side(disk, peer Disk, link Link) Side {
	return Side{Disk: disk, PeerDisk: peer, Link: link, Attachment: mine.Attachment}
}

func (s Side) primary() Side      { s.Primary = true; return s }
func (s Side) ahead() Side        { s.Ahead = true; return s }
func (s Side) underPrimary() Side { s.PeerPrimary = true; return s }

var (
	paired = side(UpToDate, UpToDate, Established)
	cutOff = side(UpToDate, Unknown, Connecting)
	alone  = side(UpToDate, Outdated, Connecting).ahead()
	source = side(UpToDate, Inconsistent, Source).ahead()
)

func TestClaim(t *testing.T) {
	for name, c := range map[string]struct {
		record Record
		side   Side
		want   Record
		cause  Cause
	}{
		"a standby that was cut off":        {both, cutOff, onlyMe, None},
		"the owner was faster":              {onlyThem, cutOff, onlyThem, Behind},
		"the link only seems to be up":      {onlyThem, paired, onlyThem, Behind},
		"after a boot":                      {bothBefore, side(Consistent, Unknown, Connecting), bothBefore, Unproved},
		"outdated":                          {both, side(Outdated, Unknown, Connecting), both, Unproved},
		"after a boot, with the peer":       {bothBefore, paired, onlyMe, None},
		"after a boot, with a primary":      {bothBefore, paired.underPrimary(), bothBefore, Unproved},
		"the peer has no disk":              {bothBefore, side(UpToDate, Diskless, Established), bothBefore, Unproved},
		"the peer has an empty disk":        {bothBefore, side(UpToDate, Inconsistent, Source), bothBefore, Unproved},
		"a lone owner has booted":           {onlyBefore, alone, onlyMe, None},
		"it has booted, and is not ahead":   {onlyBefore, cutOff, onlyBefore, Unproved},
		"it has booted during a resync":     {syncBefore, alone, syncBefore, Unproved},
		"and meets its half copied peer":    {syncBefore, source, syncing, None},
		"half copied":                       {both, side(Inconsistent, UpToDate, Target), both, NoData},
		"no record, and no peer":            {Record{}, alone, Record{}, NoRecord},
		"no record, and both disks":         {Record{}, paired, onlyMe, None},
		"no record, and the initial resync": {Record{}, source, syncing, None},
	} {
		if got, cause := c.record.Claim("a", c.side); got != c.want || cause != c.cause {
			t.Errorf("%s: got %+v, %q; want %+v, %q", name, got, cause, c.want, c.cause)
		}
	}
}

func TestPromoteWaitsForTheDemotion(t *testing.T) {
	if _, cause := both.Promote("a", paired.underPrimary()); cause != PeerPrimary {
		t.Errorf("beside a primary: got %q", cause)
	}
	if got, cause := both.Promote("a", paired); got != onlyMe || cause != None {
		t.Errorf("got %+v, %q", got, cause)
	}
}

func TestUpdate(t *testing.T) {
	widened := Record{First: mine, Second: theirs}
	for name, c := range map[string]struct {
		record Record
		side   Side
		offer  Copy
		want   Record
	}{
		"widens":                      {syncing, paired.primary(), theirs, widened},
		"widens without a primary":    {onlyMe, paired, theirs, widened},
		"is wide already":             {widened, paired.primary(), theirs, widened},
		"has no offer":                {onlyMe, paired.primary(), Copy{}, onlyMe},
		"the peer has lost its disk":  {both, side(UpToDate, Diskless, Established).primary(), theirs, onlyMe},
		"a resync was broken off":     {syncing, side(UpToDate, Inconsistent, Connecting).primary(), theirs, syncing},
		"the link is lost":            {both, cutOff.primary(), theirs, both},
		"a standby":                   {both, side(UpToDate, Diskless, Established), theirs, both},
		"a former primary":            {onlyThem, paired.primary(), theirs, onlyThem},
		"a primary without a disk":    {onlyMe, side(Diskless, UpToDate, Established).primary(), theirs, onlyMe},
		"the peer's disk is newer":    {onlyBefore, side(Outdated, UpToDate, Target), theirs, onlyThem},
		"an empty disk can't compare": {onlyBefore, side(Inconsistent, UpToDate, Target), theirs, onlyBefore},
	} {
		if got, changed := c.record.Update("a", c.side, c.offer); got != c.want || changed != (c.want != c.record) {
			t.Errorf("%s: got %+v, %v; want %+v", name, got, changed, c.want)
		}
	}
}

func TestOfferNeedsAConnection(t *testing.T) {
	if with, without := Offer("a", paired), Offer("a", cutOff); with != mine || without != (Copy{}) {
		t.Errorf("got %v and %v", with, without)
	}
}

func TestAccept(t *testing.T) {
	for s, want := range map[Side]Cause{
		side(Inconsistent, Unknown, Connecting): NoData,
		paired.underPrimary():                   PeerPrimary,
		paired:                                  PeerHasData,
	} {
		if got, cause := onlyThem.Accept("a", s); got != onlyThem || cause != want {
			t.Errorf("%+v: got %+v, %q; want %q", s, got, cause, want)
		}
	}
	accepted, cause := onlyThem.Accept("a", side(Outdated, Unknown, Connecting))
	if cause != None || accepted != (Record{First: mine, Accepted: true}) {
		t.Fatalf("got %+v, %q", accepted, cause)
	}
	if !accepted.Discards("b", cutOff) {
		t.Error("the other side keeps its data")
	}
	if accepted.Discards("a", cutOff) || accepted.Discards("b", cutOff.primary()) || onlyMe.Discards("b", cutOff) {
		t.Error("a side discards data that the user has not given up")
	}
	if widened, _ := accepted.Update("a", paired.primary(), theirs); widened.Accepted {
		t.Error("the accept outlasts the resync")
	}
}

func TestDemotion(t *testing.T) {
	if got := Demotion(paired.primary()); !slices.Equal(got, []Step{Unmount, Secondary}) {
		t.Errorf("got %q", got)
	}
	want := []Step{Disconnect, ForceDetach, ResumeIO, Unmount, Secondary, Down, Up}
	if got := Demotion(Side{Primary: true, Suspended: true}); !slices.Equal(got, want) {
		t.Errorf("suspended: got %q", got)
	}
}
