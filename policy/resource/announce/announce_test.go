package announce

import (
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

// play returns the second of each run. A plus is a success, a minus a failure, and an R a restart of the app.
func play(s *Schedule, results string) (seconds []int) {
	for _, r := range results {
		if r == 'R' {
			s.Restarted()
			continue
		}
		seconds = append(seconds, int(s.Due().Seconds()))
		s.Add(r == '+', s.Due())
	}
	return seconds
}

func TestSchedule(t *testing.T) {
	for _, c := range []struct {
		every   time.Duration
		results string
		seconds []int
		state   policy.AnnounceState
	}{
		{time.Minute, "", nil, policy.AnnouncePending},
		{time.Minute, "+++++", []int{0, 10, 40, 100, 160}, policy.AnnounceDone},
		{5 * time.Second, "+++", []int{0, 5, 10}, policy.AnnounceDone},
		{time.Minute, "-----", []int{0, 2, 6, 14, 30}, policy.AnnouncePending},
		{time.Minute, "--------", []int{0, 2, 6, 14, 30, 62, 122, 182}, policy.AnnounceOverdue},
		{time.Minute, "------+++", []int{0, 2, 6, 14, 30, 62, 122, 132, 162}, policy.AnnounceDone},
		{time.Minute, "+++--+-+", []int{0, 10, 40, 100, 102, 106, 166, 168}, policy.AnnounceDone},
		{time.Minute, "R+++R+R+", []int{0, 10, 40, 50, 60}, policy.AnnounceDone},
		{time.Minute, "-R-R-R-R-R-R-R-R-", []int{0, 2, 6, 14, 24, 34, 44, 54, 64}, policy.AnnounceOverdue},
		{time.Hour, "-----------", []int{0, 2, 6, 14, 30, 62, 126, 254, 510, 810, 1110}, policy.AnnounceOverdue},
	} {
		s := Schedule{Every: c.every}
		if got := play(&s, c.results); !slices.Equal(got, c.seconds) || s.State() != c.state {
			t.Errorf("%+v: got %v and %q", c, got, s.State())
		}
	}
}

func TestSecrets(t *testing.T) {
	for _, c := range []struct {
		command    []string
		line, want string
	}{
		{[]string{"/usr/local/bin/point", "--token", "swordfish"}, "/usr/local/bin/point: --token swordfish is bad", "/usr/local/bin/point: --token (hidden) is bad"},
		{[]string{"point", "--password=a:b/c=d"}, "401 for a:b/c=d", "401 for (hidden)"},
		{[]string{"curl", "-H", "Authorization: Bearer abc123def"}, "refused abc123def", "refused (hidden)"},
		{[]string{"curl", "https://me:hunter22@api/v1?key=k1k2k3k4"}, "/v1?key=k1k2k3k4 as me:hunter22", "/v1?key=(hidden) as me:(hidden)"},
		{[]string{"/bin/sh", "-ec", `T=abc123def; curl -u me:hunter22 api || echo "the provider refuses $T"`}, "the provider refuses abc123def hunter22", "the provider refuses (hidden) (hidden)"},
		{[]string{"sh", "-c", "nsupdate -y hmac-sha256:web:c2VjcmV0S2V5 /update/k1k2k3k4k5"}, "c2VjcmV0S2V5 or k1k2k3k4k5 is REFUSED", "(hidden) or (hidden) is REFUSED"},
		{[]string{"point", "-pswordfish", "https://api.example.com/"}, "api.example.com refuses swordfish", "api.example.com refuses (hidden)"},
		{[]string{"point", "--password=correct.horse.battery"}, "bad correct.horse.battery", "bad (hidden)"},
		{[]string{"point"}, "from-the-env has expired on eth0", "(hidden) has expired on eth0"},
	} {
		env := map[string]string{"TOKEN": "from-the-env", "LINK": "eth0"}
		if got := Secrets(c.command, env).Replace(c.line); got != c.want {
			t.Errorf("%q: got %q, want %q", c.command, got, c.want)
		}
	}
}
