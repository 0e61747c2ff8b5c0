//go:build linux

package install

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
)

// TestBenchCopiesAsBackups takes the largest numbers of the flags -files and -databases.
func TestBenchCopiesAsBackups(t *testing.T) {
	if *fileCounts == "" || *databaseSizes == "" {
		t.Skip("SKIPPED: measures for minutes: make bench-copies")
	}
	last := func(list string) float64 {
		number, err := strconv.ParseFloat(list[strings.LastIndex(list, ",")+1:], 64)
		rig.Check(t, err)
		return number
	}
	var rows [][]string
	t.Run("files", func(t *testing.T) { rows = append(rows, timeBackupsOfFiles(t, int(last(*fileCounts)))) })
	t.Run("postgresql", func(t *testing.T) { rows = append(rows, timeBackupsOfPostgres(t, last(*databaseSizes))) })
	publish(t, "backups", 2, rows, "data", "first backup, s", "`rsync -a`, s", "later backup, s", "`rsync -a`, s", "restore, s")
}

func timeBackupsOfFiles(t *testing.T, n int) []string {
	const size = 10_000
	c := bootCluster(t, "")
	c.ownDisks(t, fmt.Sprint(2<<30+int64(n)*size*6))
	for i := range n {
		dir, file := c.a.path(fmt.Sprint("/srv/www/", i/200, "/")), upload{i, size}
		rig.Check(t, os.MkdirAll(dir, 0o755))
		rig.Check(t, os.WriteFile(dir+file.String(), file.content(), 0o644))
	}
	c.startEmpty(t, 0)
	const app = "  web: {command: [sleep, infinity], data: /srv/www, copy_every: 10m, nodes: [regent@a, regent@b], nats: false}\n"
	c.a.run(t, "sudo regent apply --yes /dev/stdin || true", benchHead, app) // the first copy may outlast its wait
	change := func() { c.a.asRoot(t, "for f in /srv/www/1/*; do date >>$f; done") }
	return append([]string{fmt.Sprint(n, " files of 10 kB")}, c.timeBackups(t, "web", "/srv/www", change)...)
}

func timeBackupsOfPostgres(t *testing.T, gigabytes float64) []string {
	db := busyDatabase{postgresBank(t), "PostgreSQL", gigabytes}
	c := bootCluster(t, "")
	c.ownDisks(t, fmt.Sprint(int64(6e9+7e9*gigabytes)), "--direct-io=on")
	db.fill(t, c)
	c.startEmpty(t, 0)
	keys := strings.TrimSuffix(db.apps[0].keys, ", "+onAllNodes)
	app := fmt.Sprintf("  postgresql: {%s, copy_every: 1m, copy_pause: 10s, nodes: [regent@a, regent@b], nats: false}\n", keys)
	c.a.run(t, "sudo systemctl start writer; sudo regent apply --yes --data-from postgresql=a /dev/stdin || true", benchHead, app)
	awaitLong(t, "a commit on a", func() bool { return numberAfter(c.a.path("/var/log/commits"), "") > 0 })
	change := func() { // a checkpoint changes all files of the table
		time.Sleep(5 * time.Second)
		c.a.asRoot(t, "cd /; runuser -u postgres -- psql -qc checkpoint")
	}
	return append([]string{fmt.Sprint("a busy PostgreSQL of ", gigabytes, " GB")}, c.timeBackups(t, "postgresql", db.apps[0].dir, change)...)
}

// timeBackups runs on the owner, without a standby. Each time ends when the files are on the disk.
func (c *cluster) timeBackups(t *testing.T, app, dir string, change func()) (cells []string) {
	awaitLong(t, "the first copy", func() bool {
		_, err := c.a.tryAs("root", "regent status --check")
		return err == nil
	})
	c.b.asRoot(t, "systemctl stop regent")
	timed := func(script string) {
		change()
		c.a.runLong(t, "sync -f /srv")
		began := time.Now()
		c.a.runLong(t, script+"; sync -f /srv")
		cells = append(cells, fmt.Sprintf("%.1f", time.Since(began).Seconds()))
	}
	for range 2 {
		timed("regent backup --app " + app + " /srv/backup")
		timed("rsync -a --delete " + dir + "/ /srv/plain || [ $? = 24 ]") // files may vanish
	}
	timed("regent restore --yes --app " + app + " /srv/backup")
	return cells
}
