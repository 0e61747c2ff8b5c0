package drbd

import (
	"fmt"
	"strings"
	"testing"
)

const procDRBD = `version: 8.4.11 (api:1/proto:86-101)
srcversion: 0123456789ABCDEF0123456
 0: cs:Connected ro:Primary/Secondary ds:UpToDate/UpToDate C r-----
    ns:8 nr:0 dw:8 dr:0 al:1 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:0
 1: cs:SyncSource ro:Primary/Secondary ds:UpToDate/Inconsistent C r-----
    ns:8 nr:0 dw:8 dr:0 al:1 bm:0 lo:0 pe:0 ua:0 ap:0 ep:1 wo:f oos:8000
	[>....................] sync'ed:  7.7% (8000/8200)K
	finish: 0:01:10 speed: 100 (100) K/sec
 2: cs:WFConnection ro:Secondary/Unknown ds:UpToDate/DUnknown C r-----
 3: cs:StandAlone ro:Primary/Unknown ds:UpToDate/Outdated   r-----
 4: cs:Connected ro:Primary/Secondary ds:UpToDate/Diskless C r-----
 5: cs:Connected ro:Secondary/Primary ds:Diskless/UpToDate C r-----
 6: cs:Unconfigured
 7: cs:Connected ro:Secondary/Secondary ds:Inconsistent/Inconsistent C r-----
 8: cs:NetworkFailure ro:Primary/Unknown ds:UpToDate/DUnknown C r-----

1000: cs:VerifyS ro:Primary/Secondary ds:UpToDate/UpToDate C r-----
	[>....................] verified:  7.7% (8000/8200)K
`

func TestADeviceIsBehindUnlessBothDisksAreCurrent(t *testing.T) {
	states := ParseStates(procDRBD)
	if len(states) != 10 {
		t.Fatalf("got %v", states)
	}
	for name, lack := range map[string]string{
		"drbd0":    "",
		"drbd1":    "is catching up, at 7 %",
		"drbd2":    "is disconnected",
		"drbd3":    "is disconnected",
		"drbd4":    "has a peer without a disk",
		"drbd5":    "has lost its disk",
		"drbd6":    "is down",
		"drbd7":    "has the disks Inconsistent/Inconsistent",
		"drbd8":    "is disconnected",
		"drbd1000": "",
		"drbd9":    "", // as with DRBD 9
	} {
		one := Devices{{Name: name, State: states[name]}}
		got := one.Behind()
		if (got == "") != (lack == "") || lack != "" && !strings.Contains(got, "/dev/"+name+" "+lack+". ") {
			t.Errorf("%s: got %q, want %q", name, got, lack)
		}
		if got := one.Unsupported(); !strings.Contains(got, "/dev/"+name+": "+Risk) {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestRemarksAreShortForManyDevicesAndEmptyForNone(t *testing.T) {
	var all Devices
	if got := all.Unsupported() + all.Behind(); got != "" {
		t.Errorf("got %q", got)
	}
	for i := range 300 {
		all = append(all, Device{Name: fmt.Sprint("drbd", i), State: State{Connection: "Unconfigured"}})
	}
	for _, got := range []string{all.Unsupported(), all.Behind()} {
		if len(got) > 400 || !strings.Contains(got, "296 more") {
			t.Errorf("got %q", got)
		}
	}
}
