package guard

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestSweepGetsTheDataDirectoryOfTheNode(t *testing.T) {
	service, err := os.ReadFile("../../../../packaging/regent.service")
	if err != nil {
		t.Fatal(err)
	}
	words := func(key, flags string) []string {
		line := regexp.MustCompile(`(?m)^` + key + `=.*$`).Find(service)
		return strings.Fields(strings.ReplaceAll(string(line), "$REGENT_FLAGS", flags))
	}
	for flags, want := range map[string]string{
		"--sname regent": "/var/lib/regent", "--hidden --data /srv/a --sname n": "/srv/a", "--data=/srv/b": "/srv/b", "--data": "/var/lib/regent",
	} {
		node, sweep := words("ExecStart", flags), words("ExecStopPost", flags)
		if len(sweep) < 2 || sweep[1] != sweepName || dataDirIn(node) != want || dataDirIn(sweep) != want {
			t.Errorf("want %s as the name and %s as the directory:\n%s\n%s", sweepName, want, node, sweep)
		}
	}
}
