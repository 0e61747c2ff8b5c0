package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestFormsOfMountAndTheirLeases(t *testing.T) {
	for text, want := range map[string]string{
		"apps: {a: {mount: {device: /dev/sdb, path: /srv/a/}}}":                                       "[{/dev/sdb /srv/a   0s false}] 3s",
		"apps: {a: {mount: {device: UUID=1, path: /a, type: xfs, options: 'ro,nodev'}}}":              "[{UUID=1 /a xfs ro,nodev 0s false}] 3s",
		"apps: {a: {mount: {device: LABEL=x, path: /a, type: btrfs}, cleanup: [x]}}":                  "[{LABEL=x /a btrfs  3s false}] 7s",
		"apps: {a: {mount: [{device: /b, path: /a/b, timeout: 1s}, {device: /c, path: /a}]}}":         "[{/c /a   0s false} {/b /a/b   1s false}] 4s",
		`[{regent, [{apps, [{a, [{mount, [{device, "/dev/sdb"}, {path, "/a"}, {type, ext4}]}]}]}]}].`: "[{/dev/sdb /a ext4  0s false}] 3s",
	} {
		c := yamlConfig(t, text)
		lease, err := c.Timing(false)
		if got := fmt.Sprint(c.Apps[0].Mounts, lease.TTL); got != want || err != nil || !c.Apps[0].Defined() {
			t.Errorf("%s: got %s and %v, want %s", text, got, err, want)
		}
		if again := yamlConfig(t, c.YAML()).YAML(); again != c.YAML() {
			t.Errorf("%s\nis read as\n%s", c.YAML(), again)
		}
	}
}

func TestBadMountsAreRefused(t *testing.T) {
	for mount, want := range map[string]string{
		"/dev/sdb":                                         "needs a device and a path",
		"{path: /a}":                                       "needs a device and a path",
		"{dev: /dev/sdb, path: /a}":                        "unknown key dev",
		"{device: 'host:/a', path: /a}":                    "not a block device",
		"{device: UUID=, path: /a}":                        "not a block device",
		"{device: /b, path: a}":                            "not absolute",
		"{device: /b, path: /}":                            "belongs to the system",
		"{device: /b, path: /srv/..}":                      "belongs to the system",
		"{device: /b, path: /usr}":                         "belongs to the system",
		"{device: /b, path: /a, options: 'ro,bind'}":       "the option bind",
		"[{device: /b, path: /a}, {device: /b, path: /c}]": "already mounts",
		"{device: /b, path: /other/a}":                     "already mounts",
	} {
		text := "apps: {a: {mount: " + mount + "}, other: {mount: {device: /dev/other, path: /other}}}"
		if _, err := Load(files{"c": text}.read, "c"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", mount, err, want)
		}
	}
}
