//go:build linux

package install

import (
	"strings"
	"testing"
)

// TestRestoreOfTheNightlyBackup follows docs/jobs.md, for the site of docs/data.md. All copies are lost,
// and the operator forgets "regent accept" at first.
func TestRestoreOfTheNightlyBackup(t *testing.T) {
	t.Parallel()
	a, b, c, hub := boot(t, "a"), boot(t, "b"), boot(t, "c"), boot(t, "hub")
	connect(t, hub, a, b, c)
	w := newSite(t, a, b)
	_, job, _ := strings.Cut(read(t, "docs/jobs.md"), "# keep yours as it is\n")
	job, _, _ = strings.Cut(job, "```")
	for _, m := range []*machine{a, b, c} {
		m.asRoot(t, "dpkg -i *.deb; install -d -o www-data /mnt/backup")
	}
	a.run(t, "cat >cluster.yaml; sudo regent init cluster.yaml", twoMachines+strings.Replace(w.config, "copy_every: 1m", "copy_every: 5s", 1)+job)
	for _, m := range []*machine{b, c} {
		m.run(t, "sudo regent join", a.run(t, "sudo regent invite 2>/dev/null"))
	}
	w.write(a, "saved")
	a.awaits(t, "sudo regent start web", "")
	w.runsOn(a)
	w.isCopiedTo(b)
	a.run(t, "sudo regent trigger backup --wait")
	b.asRoot(t, "regent takeover web --to regent@b")
	w.runsOn(b)
	w.write(b, "after-the-backup")
	w.isCopiedTo(a)

	b.asRoot(t, "regent stop web; rm -r /srv/www; systemctl restart regent") // so b knows at once that its data is gone
	a.asRoot(t, "rm -r /srv/www; tar -C /srv -xf $(ls -t /mnt/backup/www-* | head -n 1)")
	contains(t, a.run(t, "sudo regent start web || echo status $?"), "status 1") // its words depend on whether a has looked already
	w.waitsOn(a, "waits for regent@b, which has its latest data")
	a.awaits(t, "sudo regent why web", "regent accept web")

	a.run(t, "sudo regent accept web --on regent@a --yes")
	w.rows = []string{"saved"}
	w.runsOn(a)
	w.isCopiedTo(b)
}
