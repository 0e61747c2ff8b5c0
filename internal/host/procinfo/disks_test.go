package procinfo

import (
	"maps"
	"slices"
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

func TestParseDRBD(t *testing.T) {
	want := map[string]DRBD{
		"drbd0":    {"Connected", "UpToDate", "UpToDate", ""},
		"drbd1":    {"SyncSource", "UpToDate", "Inconsistent", "7"},
		"drbd2":    {"WFConnection", "UpToDate", "DUnknown", ""},
		"drbd3":    {"StandAlone", "UpToDate", "Outdated", ""},
		"drbd4":    {"Connected", "UpToDate", "Diskless", ""},
		"drbd5":    {"Connected", "Diskless", "UpToDate", ""},
		"drbd6":    {"Unconfigured", "", "", ""},
		"drbd7":    {"Connected", "Inconsistent", "Inconsistent", ""},
		"drbd8":    {"NetworkFailure", "UpToDate", "DUnknown", ""},
		"drbd1000": {"VerifyS", "UpToDate", "UpToDate", ""},
	}
	if got := parseDRBD(procDRBD); !maps.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}

func TestParseMounts(t *testing.T) {
	const table = `22 1 8:1 / / rw shared:1 master:2 - ext4 /dev/sda1 rw
40 22 0:51 /x /srv/a\040b rw - nfs4 nas:/c\040d rw,vers=4.2
an odd line
41 22 0:52 / /srv/e rw - overlay  rw,lowerdir=/f=g\040h
`
	want := []Mount{
		{22, 1, "8:1", "/", "/", "ext4", "/dev/sda1", "rw"},
		{40, 22, "0:51", "/x", "/srv/a b", "nfs4", "nas:/c d", "rw,vers=4.2"},
		{41, 22, "0:52", "/", "/srv/e", "overlay", "", "rw,lowerdir=/f=g h"},
	}
	if got := parseMounts(table); !slices.Equal(got, want) {
		t.Errorf("got %+v", got)
	}
}
