package vm

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
)

// rowWriter adds rows to a file, and acknowledges each after its sync.
const rowWriter = `#!/bin/sh -e
while :; do
	read -r row </proc/sys/kernel/random/uuid
	echo "<$row>" >>/srv/db/rows
	sync /srv/db/rows /srv/db
	echo "<$row>" >/dev/ttyS1
	sleep 0.3
done
`

var row = regexp.MustCompile(`<[-0-9a-f]{36}>`)

func (m *machine) acknowledged() []string { return row.FindAllString(m.said(), -1) }

// awaitRows waits until the row writer works on this machine. Its file must have each row that any machine has acknowledged.
func (m *machine) awaitRows() {
	l := m.lab
	l.t.Helper()
	enough := len(m.acknowledged()) + 5
	l.await("rows from "+m.name, func() (string, error) {
		if len(m.acknowledged()) >= enough {
			return "", nil
		}
		status, _ := l.tryRegent("status") // only for the message
		return status, fmt.Errorf("%s acknowledges no rows", m.name)
	})
	acknowledged := slices.Concat(l.a.acknowledged(), l.b.acknowledged())
	stored := m.run("cat /srv/db/rows")
	lost := slices.DeleteFunc(slices.Clone(acknowledged), func(row string) bool { return strings.Contains(stored, row) })
	if len(lost) > 0 {
		promise.Broken(l.t, "%s lacks %d of %d acknowledged rows", m.name, len(lost), len(acknowledged))
		l.t.FailNow()
	}
	l.t.Logf("%s has all %d acknowledged rows", m.name, len(acknowledged))
}

// recipe is what docs/disks.md says about a layer between the shared disk and its file system.
type recipe struct{ apps, prepare, unit, device string }

func readRecipe(t *testing.T, layer string) recipe {
	t.Helper()
	page, err := os.ReadFile(rig.Path("docs/disks.md"))
	must(t, err)
	find := func(text, pattern string) string {
		t.Helper()
		found := regexp.MustCompile("(?s)" + pattern).FindStringSubmatch(text)
		if found == nil {
			t.Fatalf("the page lacks %s", pattern)
		}
		return found[1]
	}
	const device = `device: ([\w/]+)`
	section := find(string(page), `\n## Can I use LVM or LUKS\?(.*?\n##) `)
	own := find(section, `\n### `+layer+`\n(.*?)\n##`)
	apps := find(section, "```yaml\n.*?(apps:\n.*?)```")
	r := recipe{prepare: find(own, "```\n(.*?)```"), unit: find(own, "```ini\n(.*?)```"), device: find(own, device)}
	r.apps = strings.Replace(apps, find(apps, device), r.device, 1)
	return r
}

func TestTheRecipeForLVM(t *testing.T) {
	l := newLab(t)
	r := readRecipe(t, "LVM")
	l.a.run(r.prepare)
	r.losesNoRow(l)
}

func TestTheRecipeForLUKS(t *testing.T) {
	l := newLab(t)
	r := readRecipe(t, "LUKS")
	l.a.run(r.prepare)
	l.b.run("umask 077; echo " + l.a.run("base64 -w0 /etc/db.key") + " | base64 -d >/etc/db.key")
	r.losesNoRow(l)
}

func (r recipe) losesNoRow(l *lab) {
	t := l.t
	for _, m := range l.machines() {
		m.write("/usr/local/bin/db", "755", rowWriter)
		m.write("/etc/systemd/system/volume.service", "644", r.unit)
	}
	lacksDevice := "test ! -e " + r.device
	l.startCluster(r.apps)
	l.start("db")
	first, second := l.ownerAndStandby("db")
	first.awaitRows()
	l.awaitWell()
	second.run(lacksDevice)

	t.Log("a drain")
	l.regent("drain", first.node())
	second.awaitRows()
	first.run(lacksDevice)
	l.regent("undrain", first.node())
	l.awaitWell()

	t.Log("the owner loses power")
	second.powerOff()
	first.awaitRows()
	second.boot()
	l.awaitWell()
	second.run(lacksDevice)
}
