package standby

import (
	"slices"
	"strings"
	"testing"
)

func TestOnlyWhatBothNodesCanReadDiffers(t *testing.T) {
	own := &Fingerprints{{"program", "1"}, {"image of web", "2"}, {"image of db", "3"}}
	other := &Fingerprints{{"image of web", "2"}, {"program", "4"}}
	if got := own.Unlike(other); !slices.Equal(got, []string{"program"}) {
		t.Errorf("the differences are %q", got)
	}
	if got := own.Unlike(nil); got != nil {
		t.Errorf("a node that tells nothing differs in %q", got)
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
