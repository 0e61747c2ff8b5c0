//go:build linux

package install

// How much work do many units cause, against systemd alone?

import (
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
)

// noteQueries puts a script in front of dpkg-query. It writes a line for each call.
const noteQueries = `printf '#!/bin/sh\necho "$*" >>/run/queries\nexec /usr/bin/dpkg-query.real "$@"\n' >/usr/bin/dpkg-query.new
	chmod 755 /usr/bin/dpkg-query.new; touch /run/queries
	cp /usr/bin/dpkg-query /usr/bin/dpkg-query.real; mv /usr/bin/dpkg-query.new /usr/bin/dpkg-query`

// cpuOf returns the CPU seconds that all three machines use during work().
func (c *cluster) cpuOf(work func()) float64 {
	used := func() (seconds float64) {
		for _, m := range c.all {
			seconds += numberAfter(m.cgroup+"/cpu.stat", "usage_usec") / 1e6
		}
		return seconds
	}
	before := used()
	work()
	return used() - before
}

// mostQueries returns the highest number of calls of dpkg-query on one machine.
func (c *cluster) mostQueries(t *testing.T) (most int) {
	for _, m := range c.all {
		n, err := strconv.Atoi(strings.TrimSpace(m.asRoot(t, "wc -l </run/queries")))
		rig.Check(t, err)
		most = max(most, n)
	}
	return most
}

// plainCPU returns the medians of a start and of a move with systemctl. It leaves all units stopped.
func (c *cluster) plainCPU(t *testing.T, n int) (start, move float64) {
	const rounds = 3
	units := numbered(n, " u#")
	var starts, moves []float64
	for range rounds {
		starts = append(starts, c.cpuOf(func() { c.a.asRoot(t, "systemctl start"+units) }))
		moves = append(moves, c.cpuOf(func() {
			c.a.asRoot(t, "systemctl stop"+units)
			c.b.asRoot(t, "systemctl start"+units)
		}))
		c.b.asRoot(t, "systemctl stop"+units)
	}
	slices.Sort(starts)
	slices.Sort(moves)
	return starts[rounds/2], moves[rounds/2]
}

// TestBenchCPUOfUnits takes the last number of -units.
func TestBenchCPUOfUnits(t *testing.T) {
	needBench(t)
	n, err := strconv.Atoi((*unitCounts)[strings.LastIndex(*unitCounts, ",")+1:])
	rig.Check(t, err)
	c := bootCluster(t, filepath.Base(idler))
	c.startEmpty(t, n)
	plainStart, plainMove := c.plainCPU(t, n)
	for _, m := range c.all {
		m.asRoot(t, noteQueries)
	}

	apply := c.cpuOf(func() {
		c.applyApps(t, n, unitApp)
		secondsUntil(t, time.Now(), n, c.a)
		c.awaitCalm(t)
		time.Sleep(settleTime) // the standbys compare the settings after the apply has returned
	})
	queries := c.mostQueries(t)
	drain := c.cpuOf(func() {
		c.a.asRoot(t, "regent drain regent@a --timeout 5m")
		secondsUntil(t, time.Now(), n, c.b, c.c)
	})
	strays := len(slices.DeleteFunc(c.c.processes(), func(p string) bool { return !isIdler(p) }))

	cpuRow := func(what string, own, plain float64) []string {
		return []string{what, fmt.Sprintf("%.1f", own), fmt.Sprintf("%.2f", plain), fmt.Sprintf("%.0f", own/plain)}
	}
	rows := [][]string{
		{"searches of dpkg in the apply, most on one node", strconv.Itoa(queries), "0", ""},
		cpuRow("CPU of the apply that adds them, s", apply, plainStart),
		cpuRow("CPU of a drain, s", drain, plainMove),
		{"units that the drain leaves on the third node", strconv.Itoa(strays), "0", ""},
	}
	publish(t, "work of many units", len(rows), rows, fmt.Sprint(n, " units"), "regent", "plain `systemctl`", "times")
}
