package program

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

func TestEachFormOfPeersGivesAConfiguration(t *testing.T) {
	for entries, want := range map[string]string{
		"a":       "{regent@a a:4222 a:6222}",
		"b a c":   "{regent@b b:4222 b:6222}",
		"A:4222":  "{regent@a a:4222 a:6222}",
		"d c b a": "{regent@d d:4222 d:6222}",

		"127.0.0.1:5001 127.0.0.1:5002 127.0.0.1:5003": "{regent-5001@127.0.0.1 127.0.0.1:5001 127.0.0.1:7001}",
		"b.example.org a.example.org 10.0.0.1":         "{regent@b.example.org b.example.org:4222 b.example.org:6222}",
		"fd00::1 [fd00::2] [fd00::3]:5001":             "{regent@[fd00::1] [fd00::1]:4222 [fd00::1]:6222}",
		"[::1]:5001 localhost:5002 [::1]:5003":         "{regent-5001@__1 [::1]:5001 [::1]:7001}",
		"10.0.0.1 b c.example.org":                     "{regent@10_0_0_1 10.0.0.1:4222 10.0.0.1:6222}",
	} {
		all := strings.Fields(entries)
		peers, err := ParsePeers(all[0], all)
		if err != nil {
			t.Fatal(err)
		}
		functions := []Function{{Name: "true"}, NewJob("report", "@daily")}
		for count := range len(functions) + 1 {
			text := Config(peers, Timing{Lease: time.Minute, Grace: 20 * time.Second}, functions[:count])
			c, err := config.Load(func(string) ([]byte, error) { return text, nil }, "f")
			if err != nil || len(c.Warnings) > 0 || c.CheckNode(peers.Self.Node, false) != nil {
				t.Fatalf("%s: %v\n%+v", text, err, c)
			}
			addresses, err := c.PortMap(peers.Self.Node, nil)
			if got := fmt.Sprint(c.OwnAddress(peers.Self.Node, addresses)); err != nil || got != want {
				t.Errorf("%s: %s, want %s (%v)", entries, got, want, err)
			}
			if len(c.Specs) != count || len(c.Servers)%2 != 1 {
				t.Errorf("%s: %d of %d functions have a list, and the voters are %v", entries, len(c.Specs), count, c.Servers)
			}
			for _, s := range c.Specs {
				if a, _ := c.App(s.App); peers.EntryOf(s.Nodes()[0]) != all[0] || len(s.Nodes()) != len(all) || a.Stop.Timeout != 20*time.Second {
					t.Errorf("%s: %s, with the stop timeout %v", entries, s.Term(), a.Stop.Timeout)
				}
			}
		}
	}
}

func TestBadPeersAreRefused(t *testing.T) {
	for entries, want := range map[string]string{
		"a,b":             "Add a third peer",
		"a,b,A:4222":      "listed twice",
		"a,a:6222,c":      "both need a:6222",
		"a,b,":            "expected a host name",
		"a,b b,c":         "expected a host name",
		"a,b,:5001":       "expected a host name",
		"a,b,n@c":         "expected a host name",
		"a,b,http://c:80": "expected a host name",
		"a,b,c:0":         "a port from 1 to 63535",
		"a,b,c:65000":     "a port from 1 to 63535",
		"a,b,0.0.0.0":     "the other peers reach this one",
		"a:5001,b,c":      "must be one of the Peers",
	} {
		if _, err := ParsePeers("a", strings.Split(entries, ",")); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", entries, err, want)
		}
	}
}

// "regent run" names a node and its data directory after the host, so the case must stay.
func TestAddressesKeepTheirCaseAndLoseTheirSpaces(t *testing.T) {
	got, err := ParseAddresses([]string{"Web1", " b:5000 ", "FD00::1"})
	if want := "[{Web1 4222} {b 5000} {[FD00::1] 4222}]"; err != nil || fmt.Sprint(got) != want {
		t.Errorf("got %v, %v; want %s", got, err, want)
	}
}

func TestTheDefaultsOfLeaseAndGrace(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		given, want Timing
		place       Place
	}{
		{Timing{}, Timing{6 * s, 2 * s}, InChild},
		{Timing{}, Timing{20 * s, 2 * s}, InProgram},
		{Timing{Lease: 4 * s}, Timing{4 * s, s}, InChild},
		{Timing{Lease: 5 * s}, Timing{5 * s, 2 * s}, InChild},
		{Timing{Grace: 7 * s}, Timing{11 * s, 7 * s}, InChild},
	} {
		got, err := NewTiming(c.given.Lease, c.given.Grace, c.place)
		if got != c.want || err != nil {
			t.Errorf("%+v: got %+v, %v", c, got, err)
		}
		l, err := policy.NewLease(got.Lease, policy.EmbeddedKVOutage).WithGrace(got.Grace, 1)
		if err != nil || l.KillGrace() < got.Grace {
			t.Errorf("%+v: the lease is %+v, %v", c, l, err)
		}
	}
}

func TestTheTimesOfAJobMayBeginWithAZone(t *testing.T) {
	for times, want := range map[string]string{
		"30 2 * * *":                         "30 2 * * * in UTC",
		"CRON_TZ=Europe/Berlin 30 2 * * *":   "30 2 * * * in Europe/Berlin",
		" TZ=Asia/Tokyo\t@daily":             "@daily in Asia/Tokyo",
		"CRON_TZ=Europe/Bonn @daily":         `"Europe/Bonn" is no time zone`,
		"CRON_TZ=Local @daily":               `"Local" is no time zone`,
		"CRON_TZ= @daily":                    `"" is no time zone`,
		"CRON_TZ=UTC":                        "the line is empty",
		"30 2 * * * CRON_TZ=Europe/Berlin":   "write the zone once, and first",
		"cron_TZ=Europe/Berlin 30 2 * * *":   "write the zone once, and first",
		"CRON_TZ=UTC CRON_TZ=UTC 30 2 * * *": "write the zone once, and first",
	} {
		f := NewJob("report", times)
		got := f.Cron + " in " + f.Zone
		if err := f.Check(time.LoadLocation); err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", times, got, want)
		}
	}
}

func TestWhichLeaseNeedsTheChild(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		lease         time.Duration
		place         Place
		canEndProgram bool
		want          Fit
	}{
		{0, InProgram, true, Fits},
		{10 * s, InProgram, true, Tight},
		{9 * s, InProgram, true, NeedsChild},
		{4 * s, InProgram, false, Fits},
		{4 * s, InChild, true, Fits},
		{4 * s, OffLinux, true, Fits},
	} {
		timing, err := NewTiming(c.lease, 0, c.place)
		if got := timing.FitIn(c.place, c.canEndProgram); err != nil || got != c.want {
			t.Errorf("%+v: got %v, %v", c, got, err)
		}
	}
}
