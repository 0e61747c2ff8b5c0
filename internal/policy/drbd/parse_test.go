package drbd

import (
	"slices"
	"strings"
	"testing"
)

const events = `exists resource name:db role:Secondary suspended:no
exists connection name:db peer-node-id:0 conn-name:peer connection:Connected role:Primary
exists device name:db volume:0 minor:0 disk:Inconsistent
exists peer-device name:db peer-node-id:0 conn-name:peer volume:0 replication:SyncTarget peer-disk:UpToDate resync-suspended:no
exists -
`

func edited(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(events) }

func TestParseSide(t *testing.T) {
	for text, want := range map[string]Side{
		events: {PeerPrimary: true, Disk: Inconsistent, PeerDisk: UpToDate, Link: Target},
		edited("role:Primary", "role:Secondary", "SyncTarget", "Established"): {Disk: Inconsistent, PeerDisk: UpToDate, Link: Established},
		edited("role:Primary", "role:Unknown"):                                {PeerPrimary: true, Disk: Inconsistent, PeerDisk: UpToDate, Link: Target},
		edited("Secondary suspended:no", "Primary suspended:user,fencing", "SyncTarget", "Off", "UpToDate", "DUnknown"): {
			Primary: true, Suspended: true, Disk: Inconsistent, PeerDisk: Unknown, Link: Connecting,
		},
		edited("Connected", "StandAlone", "SyncTarget", "Off", "UpToDate", "Outdated"): {Disk: Inconsistent, PeerDisk: Outdated},
		edited("exists connection", "#", "exists peer-device", "#"):                    {Disk: Inconsistent, PeerDisk: Unknown},
	} {
		if got, err := ParseSide(text); err != nil || got != want {
			t.Errorf("%sgot %+v, %v; want %+v", text, got, err, want)
		}
	}
}

func TestParseSideRefuses(t *testing.T) {
	for text, want := range map[string]string{
		"":                              "incomplete",
		edited("exists -\n", ""):        "incomplete",
		"exists -\n":                    "not up",
		edited("Secondary", "Third"):    `role "Third"`,
		edited("SyncTarget", "Behind"):  `state "Behind"`,
		edited("Inconsistent", "Happy"): `state "Happy"`,
		"exists device name:db volume:1 minor:1 disk:UpToDate\n" + events: "more than one device",
	} {
		if _, err := ParseSide(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%sgot %v, want %q", text, err, want)
		}
	}
}

func TestParseAhead(t *testing.T) {
	const rest = ":5C1B000000000004:0000000000000004:1:1:1:0:0:1:0\n"
	for text, want := range map[string]struct{ ahead, bad bool }{
		"9A3F52C07E1D44B1:0000000000000000" + rest: {},
		"9A3F52C07E1D44B1:E27A90B3C4D5F608" + rest: {ahead: true},
		"9A3F52C07E1D44B1:none" + rest:             {bad: true},
		"Device has no disk\n":                     {bad: true},
	} {
		if ahead, err := ParseAhead(text); ahead != want.ahead || (err != nil) != want.bad {
			t.Errorf("%sgot %v, %v", text, ahead, err)
		}
	}
}

func TestMissing(t *testing.T) {
	const fenced = "disk {\n    fencing         \tresource-and-stonith;\n}\n"
	for show, want := range map[string][]string{
		fenced: nil,
		fenced + "net {\n    protocol        \tC; # default\n    ping-timeout    \t30; # 1/10 seconds\n}\n": nil,
		"resource db {\n}\n":                                 {"disk { fencing resource-and-stonith; }"},
		"disk {\n fencing\tresource-only;\n}\n":              {"disk { fencing resource-and-stonith; }"},
		fenced + "on-io-error\tpass_on;\n":                   {"disk { on-io-error detach; }"},
		fenced + "after-sb-0pri\tdiscard-local;\n":           {"net { after-sb-0pri disconnect; }"},
		fenced + "protocol\tA;\nallow-two-primaries\tyes;\n": {"net { protocol C; }", "net { allow-two-primaries no; }"},
	} {
		var got []string
		for _, s := range Missing(show) {
			got = append(got, s.Line())
		}
		if !slices.Equal(got, want) {
			t.Errorf("%sgot %q, want %q", show, got, want)
		}
	}
}
