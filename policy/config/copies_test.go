package config

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

func copiedApp(keys string) string {
	return "apps: {a: {command: [x], nodes: [n@a, n@b], data: /srv/a, " + keys + "}}"
}

func TestFormsOfBandwidth(t *testing.T) {
	for want, forms := range map[policy.Bytes]string{
		10e6:     "10MB/s|10 MB/s|10\u00a0MB/s|10MBps|10 MByte/s|10 MB/sec|80Mbit/s|80 MBit/s|80mbit|80Mbps|0.08Gbit/s|10000kB/s|10000KB/s|10000000B/s",
		10 << 20: "10MiB/s|10240KiB/s|80Mibit/s",
		125e3:    "1Mbit/s|0.125MB/s|1000kbps",
		12345:    "12345B/s",
	} {
		for form := range strings.SplitSeq(forms, "|") {
			c := yamlConfig(t, copiedApp("copy_every: 1m, copy_bandwidth: "+form))
			got, again := c.Apps[0].CopyBandwidth, yamlConfig(t, c.YAML()).Apps[0].CopyBandwidth
			if got != want || again != want {
				t.Errorf("%s: got %d, and %d after printing, want %d", form, got, again, want)
			}
		}
	}
}

func TestUnclearBandwidthIsRefused(t *testing.T) {
	const forms = "0|100000|10M|10M/s|10MB|10Mb/s|10mb/s|10mbps|10MBPS|10MB/min|1.500MB/s|'1,5MB/s'|-1MB/s|0MB/s|1kB/s|9999GB/s|''|[1MB/s]|infinity"
	for form := range strings.SplitSeq(forms, "|") {
		_, err := Load(files{"c": copiedApp("copy_every: 1m, copy_bandwidth: " + form)}.read, "c")
		if err == nil || !strings.Contains(err.Error(), "no limit, remove the key") {
			t.Errorf("%s: got %v", form, err)
		}
	}
}

func TestMaxLagFollowsCopyEvery(t *testing.T) {
	for keys, want := range map[string]time.Duration{
		"copy_every: 5s":               15 * time.Minute,
		"copy_every: 1h":               3 * time.Hour,
		"copy_every: 7m, max_lag: 15m": 15 * time.Minute,
		"copy_every: 5s, max_lag: 10s": 10 * time.Second,
	} {
		c := yamlConfig(t, copiedApp(keys))
		got, again := c.Apps[0].MaxLag, yamlConfig(t, c.YAML()).Apps[0].MaxLag
		if got != want || again != want {
			t.Errorf("%s: got %v, and %v after printing, want %v", keys, got, again, want)
		}
	}
}

func loadBesideOtherData(keys string) error {
	text := "apps: {a: {compose: /c.yaml, " + keys + "}, b: {nodes: [n@a], data: /srv/b/files, mount: {device: /dev/b, path: /disks/b}}}"
	_, err := Load(files{"c": text}.read, "c")
	return err
}

func TestCopyKeysWithoutEffectAreRefused(t *testing.T) {
	for keys, want := range map[string]string{
		"nodes: [n@a], copy_every: 1m":                                 "but no data",
		"nodes: [n@a], data: /a, copy_every: 4s":                       "5s",
		"nodes: [n@a], data: /a, copy_bandwidth: 1MB/s":                "but no copy_every",
		"nodes: [n@a], data: /a, copy_pause: 0s":                       "but no copy_every",
		"nodes: [n@a], data: /a, copy_every: 1m, copy_pause: 16s":      "lower copy_pause to 15s",
		"nodes: [n@a], data: /a, copy_except: cache":                   "but no copy_every",
		"nodes: [n@a], data: /a, database_copies: use":                 "but no copy_every",
		"nodes: [n@a], data: /a, copy_every: 1m, database_copies: yes": "wait",
		"nodes: [n@a], data: /a, copy_every: 1m, max_lag: 119s":        "twice as long",
		"data: /a, copy_every: 1m":                                     "no standby",
	} {
		if err := loadBesideOtherData(keys); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", keys, err, want)
		}
	}
}

func TestSomeDataIsRefusedOnlyWithCopies(t *testing.T) {
	for data, want := range map[string]string{
		"/home":                "belongs to the system",
		"/srv/../etc//ssh/":    "belongs to the system",
		"/var/lib/regent/logs": "regent's own files",
		"[/a, /a-b, /a/b]":     "only the outer directory",
		"/srv/b":               "overlaps the data",
		"/srv/b/files":         "overlaps the data",
		"/srv/b/files/a":       "overlaps the data",
		"/disks":               "contains the mount",
		"'db:/data'":           "anonymous volume",
	} {
		keys := "nodes: [n@a], data: " + data
		if err := loadBesideOtherData(keys); err != nil {
			t.Errorf("%s without copies: %v", data, err)
		}
		if err := loadBesideOtherData(keys + ", copy_every: 1m"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", data, err, want)
		}
	}
}

// A node of 0.5.0 compares the printed keys with its own.
func TestCopyPauseIsPrintedOnlyIfGiven(t *testing.T) {
	for keys, want := range map[string]time.Duration{"": time.Second, ", copy_pause: 0s": 0, ", copy_pause: 15s": 15 * time.Second} {
		c := yamlConfig(t, "apps: {a: {command: [a], nodes: [n@a], data: /a, copy_every: 1m"+keys+"}}")
		got, again := c.Apps[0].CopyPause(), yamlConfig(t, c.YAML()).Apps[0].CopyPause()
		_, printed := c.OwnSettings()["apps.a.copy_pause"]
		if got != want || again != want || printed != (keys != "") {
			t.Errorf("%q: got %v, and %v after printing, want %v; printed: %v", keys, got, again, want, printed)
		}
	}
}
