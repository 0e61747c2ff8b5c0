//go:build linux

package install

// What does an idle machine with the package cost?

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
)

var idleApps = flag.Int("idle-apps", 10, "measure the idle cost with so many apps; at least 2")

// The periods are multiples of the 10 s between two renewals. The kernel writes old pages back each 30 s.
const (
	settleTime = 10 * time.Second
	cpuPeriod  = 20 * time.Second
	diskPeriod = time.Minute
)

// cost belongs to one machine. Memory is in MB.
type cost struct {
	cpu     float64 // % of a core
	writes  float64 // GB a day
	sent    float64 // GB a day
	service float64 // the processes of regent.service
	program float64 // the part of service that files back
	charged float64 // what systemctl status shows; 0 without the memory controller of cgroup v2
	machine float64 // all processes but the apps
}

// numberAfter returns the number behind the first word of a line, or 0 if the file does not exist.
func numberAfter(file, word string) float64 {
	text, _ := os.ReadFile(file)
	found := regexp.MustCompile(`(?m)^` + word + `\s*(\d+)`).FindSubmatch(text)
	if found == nil {
		return 0
	}
	n, _ := strconv.ParseFloat(string(found[1]), 64) // these are digits
	return n
}

// memory sums proportional set sizes. Each machine has its own copy of the program, and so pays for the whole file.
func (m *machine) memory() (c cost) {
	c.charged = numberAfter(m.cgroup+"/system.slice/regent.service/memory.current", "") / 1e6
	for _, p := range m.processes() {
		if isIdler(p) {
			continue
		}
		megabytes := func(word string) float64 { return numberAfter(p+"/smaps_rollup", word) * 1024 / 1e6 }
		all := megabytes("Pss:")
		c.machine += all
		if cgroup, _ := os.ReadFile(p + "/cgroup"); strings.Contains(string(cgroup), "/regent.service") {
			c.service += all
			c.program += all - megabytes("Pss_Anon:")
		}
	}
	return c
}

// sent returns the bytes that the machine has given to the network, with the headers of the packets.
func (m *machine) sent(t *testing.T) float64 {
	bytes := numberAfter("/proc/"+m.process()+"/net/dev", ` *eth0:(?:\s*\d+\b){8}`) // eight columns count what it has received
	if bytes == 0 {
		t.Fatalf("%s has no counter for eth0", m.name)
	}
	return bytes
}

// keepOnDisk puts the node's data and the journal on one ext4 with the default options, as on a real machine.
func (m *machine) keepOnDisk(t *testing.T) loop {
	image := newImage(t, "mkfs.ext4", "-T", "default", "-E", "lazy_itable_init=0,lazy_journal_init=0")
	disk := m.attach(t, image, "var")
	m.asRoot(t, `mkdir /disk; mount /dev/disk/by-id/var /disk
		for dir in /var/lib/regent /var/log/journal; do mkdir -p $dir /disk$dir; mount --bind /disk$dir $dir; done
		journalctl --flush`)
	return disk
}

// idleCosts returns the costs of the owner and of the two standbys.
func idleCosts(t *testing.T, n int, keys string, period time.Duration) (costs [3]cost) {
	c := bootCluster(t, filepath.Base(idler))
	var disks []loop
	for _, m := range c.all {
		disks = append(disks, m.keepOnDisk(t))
	}
	c.startEmpty(t, n)
	c.applyApps(t, n, keys)
	c.awaitCalm(t)
	time.Sleep(settleTime)
	for _, m := range c.all {
		m.asRoot(t, "journalctl --sync; sync -f /disk") // the writes of the installation don't count
	}
	counters := func() (cpuSeconds, bytes, sent [3]float64) {
		for i, m := range c.all {
			sectors, err := strconv.ParseFloat(disks[i].written(), 64)
			rig.Check(t, err)
			cpuSeconds[i], bytes[i] = numberAfter(m.cgroup+"/cpu.stat", "usage_usec")/1e6, 512*sectors
			sent[i] = m.sent(t)
		}
		return cpuSeconds, bytes, sent
	}
	cpuBefore, bytesBefore, sentBefore := counters()
	time.Sleep(period)
	cpu, bytes, sent := counters()
	for i, m := range c.all {
		costs[i] = m.memory()
		costs[i].cpu = 100 * (cpu[i] - cpuBefore[i]) / period.Seconds()
		costs[i].writes = (bytes[i] - bytesBefore[i]) / 1e9 * 24 / period.Hours()
		costs[i].sent = (sent[i] - sentBefore[i]) / 1e9 * 24 / period.Hours()
		t.Logf("%s: %+.4v", m.name, costs[i])
	}
	c.awaitCalm(t)
	return costs
}

// costRow has the figure of the owner, and the mean of the standbys. One of these usually leads the store.
func costRow(what string, of func(machine int) float64) []string {
	return []string{what, fmt.Sprintf("%.1f", of(0)), fmt.Sprintf("%.1f", (of(1)+of(2))/2)}
}

func TestBenchIdle(t *testing.T) {
	needBench(t)
	n := *idleApps
	if n < 2 {
		t.Fatal("-idle-apps must be at least 2")
	}
	const command = "command: [" + idler + ", infinity]"
	kinds := []struct{ name, keys string }{{"commands", command}, {"units", unitApp}, {"jobs", unitApp + ", schedule: '0 3 1 1 *'"}}
	var rows [][]string
	many := map[string][3]cost{}
	for _, kind := range kinds {
		t.Run(kind.name, func(t *testing.T) {
			many[kind.name] = idleCosts(t, n, kind.keys, cpuPeriod)
			rows = append(rows, costRow(fmt.Sprint(n, " ", kind.name), func(i int) float64 { return many[kind.name][i].cpu }))
		})
	}
	publish(t, "idle apps", len(kinds), rows, "apps", "owner, % of a core", "standby, % of a core")

	t.Run("package", func(t *testing.T) {
		one := idleCosts(t, 1, unitApp, diskPeriod)
		rows := [][]string{
			costRow("CPU of the machine, % of a core", func(i int) float64 { return one[i].cpu }),
			costRow("written to the device, GB a day", func(i int) float64 { return one[i].writes }),
			costRow("sent to the network, GB a day", func(i int) float64 { return one[i].sent }),
			costRow("memory of the processes of `regent.service`, MB", func(i int) float64 { return one[i].service }),
			costRow("of which mapped files, mostly the program, MB", func(i int) float64 { return one[i].program }),
		}
		if one[0].charged > 0 {
			rows = append(rows, costRow("memory in `systemctl status regent`, MB", func(i int) float64 { return one[i].charged }))
		}
		wanted := len(rows) + 1
		if units, measured := many["units"]; measured {
			rows = append(rows, costRow("memory for each further unit, MB", func(i int) float64 { return (units[i].machine - one[i].machine) / float64(n-1) }))
		}
		publish(t, "package", wanted, rows, "with one unit", "owner", "standby")
	})
}
