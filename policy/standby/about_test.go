package standby

import (
	"slices"
	"strings"
	"testing"
)

func TestOnlyWhatBothNodesCanReadDiffers(t *testing.T) {
	own := &Fingerprints{{"program", "1"}, {"image of web", "2"}, {"image of db", "3"}}
	other := &Fingerprints{{"image of web", "2"}, {"program", "4"}, {"image of db", ""}}
	if got := own.Unlike(other); !slices.Equal(got, []string{"program"}) {
		t.Errorf("the differences are %q", got)
	}
	if got := own.Unlike(nil); got != nil {
		t.Errorf("a node that tells nothing differs in %q", got)
	}
}

func TestAStandbyLacksWhatOnlyTheOwnerHas(t *testing.T) {
	owners, own := &Fingerprints{{"file a", "1"}, {"file b", "2"}}, &Fingerprints{{"file a", "3"}, {"file c", "4"}}
	if got := own.Lacking(owners); !slices.Equal(got, []string{"file b"}) {
		t.Errorf("the standby lacks %q", got)
	}
	for _, unsure := range []*Fingerprints{nil, new(make(Fingerprints, FingerprintsMax))} {
		if got := unsure.Lacking(owners); got != nil {
			t.Errorf("a node that has not told all lacks %q", got)
		}
	}
}

func TestPartsOfAnApp(t *testing.T) {
	for want, w := range map[string]*What{
		"":                 nil,
		"Go code":          {Kind: InGo},
		"address 10.0.0.9": {Addresses: []string{"10.0.0.9"}},
		"unit db.service, disk /dev/sdb on /srv/db, data /srv/wal": {Kind: Unit, Name: "db.service", Disks: []Disk{{"/dev/sdb", "/srv/db"}}, Data: []string{"/srv/wal"}},
	} {
		if got := strings.Join(w.Parts(), ", "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
