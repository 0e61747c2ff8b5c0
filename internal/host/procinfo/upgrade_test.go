package procinfo

import "testing"

func TestNoNewsDuringAnUpgrade(t *testing.T) {
	var u Upgrade
	for _, step := range []struct {
		name, found string
		installing  bool
		want        string
	}{
		{"replaced by hand", "db", false, "db"},
		{"an upgrade begins", "db", true, ""},
		{"between two runs of dpkg", "db", false, ""},
		{"the second run", "db", true, ""},
		{"the restart may still come", "db", false, ""},
		{"it has not come", "db", false, "db"},
		{"restarted", "", false, ""},
	} {
		u.Runs = func() bool { return step.installing }
		if got := u.Filter(func() string { return step.found }); got != step.want {
			t.Errorf("%s: got %q, want %q", step.name, got, step.want)
		}
	}
}
