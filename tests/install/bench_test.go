//go:build linux

package install

// How long do many units take? "make bench-units" runs this file, benchcpu_test.go and benchidle_test.go.

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

var (
	unitCounts  = flag.String("units", "", "measure with these numbers of units, such as 1,10,30,100")
	writeTables = flag.Bool("write", false, "write the measured tables into docs/measurements.md and tests/bench/results.md")
)

const (
	benchHead = "hosts: {a: 10.0.0.1, b: 10.0.0.2, c: 10.0.0.3}\nservers: [regent@a, regent@b, regent@c]\nremote_apply: true\napps:\n"
	unitApp   = "unit: u#.service, data: none"
	idler     = "/usr/local/bin/idler" // sleep, under a name that no other process has
)

func needBench(t *testing.T) {
	if *unitCounts == "" {
		t.Skip("SKIPPED: measures for minutes: make bench-units")
	}
}

// numbered repeats a text, and replaces each # with the numbers from 1 to n.
func numbered(n int, text string) string {
	var all strings.Builder
	for i := range n {
		all.WriteString(strings.ReplaceAll(text, "#", strconv.Itoa(i+1)))
	}
	return all.String()
}

// startEmpty gives each machine and the hub n units, and starts nodes without apps.
func (c *cluster) startEmpty(t *testing.T, n int) {
	units := "ln -s /bin/sleep " + idler + "\n" +
		numbered(n, `printf '[Service]\nExecStart=`+idler+` infinity\n' >/etc/systemd/system/u#.service`+"\n") + "systemctl daemon-reload\n"
	c.hub.asRoot(t, units)
	cookie := c.hub.asRoot(t, "cat cookie")
	for _, m := range c.all {
		m.asRoot(t, units+fmt.Sprintf(`dpkg -i %s
			echo %s | install -m 400 /dev/stdin /etc/regent/cookie
			echo '%s' >/etc/regent/cluster.yaml
			systemctl enable --now regent`, cmp.Or(c.deb, "regent_*.deb"), cookie, c.topLevel+benchHead))
	}
	c.awaitCalm(t)
}

func (c *cluster) awaitCalm(t *testing.T) {
	t.Helper()
	for _, m := range c.all {
		m.awaits(t, "sudo regent status --check", "all is well")
	}
}

// applyApps gives the cluster n apps with these keys, and no others.
func (c *cluster) applyApps(t *testing.T, n int, keys string) {
	t.Helper()
	c.a.run(t, "sudo regent apply --yes /dev/stdin", benchHead, numbered(n, "  u#: {nodes: all, "+keys+"}\n"))
}

// processes returns the machine's directories in /proc.
func (m *machine) processes() []string {
	dirs, _ := filepath.Glob("/proc/" + m.process() + "/root/proc/[0-9]*") // the pattern is valid
	return dirs
}

func isIdler(process string) bool {
	name, _ := os.ReadFile(process + "/comm") // the process may have ended
	return string(name) == filepath.Base(idler)+"\n"
}

// secondsUntil returns the time from begun until the machines together run n apps. It looks from outside, and asks no systemd.
func secondsUntil(t *testing.T, begun time.Time, n int, machines ...*machine) string {
	t.Helper()
	for {
		running := 0
		for _, m := range machines {
			running += len(slices.DeleteFunc(m.processes(), func(p string) bool { return !isIdler(p) }))
		}
		if running == n {
			return fmt.Sprintf("%.2f", time.Since(begun).Seconds())
		}
		if time.Since(begun) > wait.Patience {
			t.Fatalf("%d apps run, want %d", running, n)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// withoutPower calls whileOff() with the time of the loss, and boots the machine again.
func (c *cluster) withoutPower(t *testing.T, m *machine, whileOff func(lost time.Time)) {
	var lost time.Time
	m.reboot(t, func() {
		c.hub.asRoot(t, "ip link set to-"+m.name+" nomaster") // or the kernel would close the connections
		lost = time.Now()
		m.signal(t, syscall.SIGKILL)
	}, func() {
		whileOff(lost)
		c.hub.asRoot(t, "ip link set to-"+m.name+" master br0")
	})
}

func TestBenchManyUnits(t *testing.T) {
	needBench(t)
	counts := strings.Split(*unitCounts, ",")
	var rows [][]string
	for _, count := range counts {
		n, err := strconv.Atoi(count)
		if err != nil || n < 1 {
			t.Fatalf("-units has %q, which is no number of units", count)
		}
		t.Run(count, func(t *testing.T) { rows = append(rows, timeUnits(t, n)) })
	}
	publish(t, "many units", len(counts), rows, "units", "`systemctl start`, s", "apply that adds them, s", "drain, s", "power loss, s", "boot, s", "apply that removes them, s")
}

func timeUnits(t *testing.T, n int) []string {
	c := bootCluster(t, filepath.Base(idler))
	c.startEmpty(t, n)
	row := []string{strconv.Itoa(n)}
	note := func(what, seconds string) {
		t.Logf("%s: %s s", what, seconds)
		row = append(row, seconds)
	}

	begun := time.Now()
	c.hub.asRoot(t, "systemctl start"+numbered(n, " u#"))
	note("systemctl start", secondsUntil(t, begun, n, c.hub))

	begun = time.Now()
	c.applyApps(t, n, unitApp)
	note("apply", secondsUntil(t, begun, n, c.a))
	c.awaitCalm(t)

	begun = time.Now()
	c.a.asRoot(t, "regent drain regent@a") // it stays drained, so that no app moves back
	note("drain", secondsUntil(t, begun, n, c.b))
	time.Sleep(3 * time.Second) // the store's leader may follow the drain

	c.withoutPower(t, c.b, func(lost time.Time) {
		note("power loss", secondsUntil(t, lost, n, c.c))
		c.withoutPower(t, c.a, func(time.Time) {
			c.withoutPower(t, c.c, func(time.Time) { begun = time.Now() })
		})
	})
	note("boot", secondsUntil(t, begun, n, c.all...))
	c.a.awaits(t, "sudo regent nodes | grep -c 'regent@[bc] .*up'", "2")

	begun = time.Now()
	c.applyApps(t, 0, "")
	note("removal", secondsUntil(t, begun, 0, c.all...))
	return row
}

// publish logs a table. With -write, it also puts the table into the page, if it has the wanted number of rows.
func publish(t *testing.T, name string, wanted int, rows [][]string, head ...string) {
	t.Helper()
	var table strings.Builder
	for _, cells := range slices.Concat([][]string{head, slices.Repeat([]string{"---"}, len(head))}, rows) {
		table.WriteString("| " + strings.Join(cells, " | ") + " |\n")
	}
	t.Logf("%s:\n%s", name, &table)
	const end = "<!-- end -->\n"
	begin := "<!-- measured: " + name + " -->\n"
	page := "docs/measurements.md"
	if !strings.Contains(read(t, page), begin) {
		page = "tests/bench/results.md"
	}
	before, rest, _ := strings.Cut(read(t, page), begin)
	_, after, found := strings.Cut(rest, end)
	if !found {
		t.Fatalf("%s has no place for the table %q", page, name)
	}
	if *writeTables && !t.Failed() && len(rows) == wanted {
		rig.Check(t, os.WriteFile("../../"+page, []byte(before+begin+table.String()+end+after), 0o644))
	}
}
