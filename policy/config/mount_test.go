package config

import (
	"fmt"
	"slices"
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
		"/dev/sdb":                                                     "needs a device and a path",
		"{path: /a}":                                                   "needs a device and a path",
		"{dev: /dev/sdb, path: /a}":                                    "unknown key dev",
		"{device: 'host:/a', path: /a}":                                "not a block device",
		"{device: UUID=, path: /a}":                                    "not a block device",
		"{device: /b, path: a}":                                        "not absolute",
		"{device: /b, path: /}":                                        "belongs to the system",
		"{device: /b, path: /srv/..}":                                  "belongs to the system",
		"{device: /b, path: /usr}":                                     "belongs to the system",
		"{device: /b, path: /a, options: 'ro,bind'}":                   "the option bind",
		"[{device: /b, path: /a}, {device: /b, path: /c}]":             "already mounts",
		"[{device: /b, path: /a}, {device: /c, path: /a}]":             "already mounts",
		"[{device: /b, path: /other-b}, {device: /c, path: /other/c}]": "already mounts",
		"{device: /b, path: /other/a}":                                 "already mounts",
	} {
		text := "apps: {a: {mount: " + mount + "}, other: {mount: {device: /dev/other, path: /other}}}"
		if _, err := Load(files{"c": text}.read, "c"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", mount, err, want)
		}
	}
}

func TestOnlyNumberedDevicesGetAWarning(t *testing.T) {
	for device, want := range map[string]bool{
		"/dev/sdb1": true, "/dev/nvme1n1": true, "/dev/dm-3": true, "/dev/xvdf": true,
		"/dev/disk/by-id/sdb": false, "/dev/mapper/data": false, "/dev/drbd0": false, "UUID=1": false,
	} {
		c := yamlConfig(t, "apps: {a: {mount: {device: "+device+", path: /a, options: 'ro,noload'}}}")
		if got := strings.Contains(fmt.Sprint(c.Warnings), "may be another disk"); got != want {
			t.Errorf("%s: the warnings are %v", device, c.Warnings)
		}
	}
}

func TestADRBDDeviceGetsAWarningAndStillLoads(t *testing.T) {
	for device, want := range map[string]bool{
		"/dev/drbd0": true, "/dev/drbd/by-res/db/0": true, "/dev/drbd_db": true, "/dev/mapper/drbd": false,
	} {
		c := yamlConfig(t, "apps: {a: {mount: {device: "+device+", path: /a}}}")
		if got := strings.Contains(fmt.Sprint(c.Warnings), "does not support DRBD"); got != want || len(barsToReload(c)) > 0 {
			t.Errorf("%s: the warnings are %v", device, c.Warnings)
		}
	}
}

func TestTheUnitThatPromotesDRBDGetsAWarning(t *testing.T) {
	c := yamlConfig(t, "apps: {a: {unit: drbd-promote@r0.service}}")
	if !strings.Contains(fmt.Sprint(c.Warnings), "does not support DRBD") || c.Apps[0].Unit != "drbd-promote@r0.service" {
		t.Errorf("the unit is %q, and the warnings are %v", c.Apps[0].Unit, c.Warnings)
	}
}

func TestOversizedDisksAndProjectsGetAShortRefusal(t *testing.T) {
	long, equal := strings.Repeat("x", 100_000), "{device: /"+strings.Repeat("x", 4000)+", path: /a},"
	for _, c := range []struct{ keys, want string }{
		{"compose: /" + long, "compose has 100001 bytes"},
		{"mount: {device: " + long + ", path: /a}", "is not a block device"},
		{"mount: {device: /" + long + ", path: /a}", "mount.device has 100001 bytes"},
		{"mount: {device: /b, path: /" + long + "}", "mount.path has 100001 bytes"},
		{"mount: {device: /b, path: /a, type: " + long + "}", "mount.type has 100000 bytes"},
		{"mount: {device: /b, path: /a, options: " + long + "}", "mount.options has 100000 bytes"},
		{"mount: [" + disks(5000, "/dev/disk/by-id/x") + "]", "mount lists 5000 disks"},
		{"mount: [" + strings.Repeat(equal, 200) + "]", "already mounts"},
	} {
		loaded, err := Load(files{"c": "apps: {a: {" + c.keys + "}}"}.read, "c")
		if err == nil {
			err = barsToReload(loaded)
		}
		if text := fmt.Sprint(err); !strings.Contains(text, c.want) || len(text) > 50_000 {
			t.Errorf("want %q, got %d bytes: %.300s", c.want, len(text), text)
		}
	}
}

func disks(count int, device string) string {
	var all []string
	for i := range count {
		all = append(all, fmt.Sprintf("{device: %s%d, path: /a/%[2]d}", device, i))
	}
	return strings.Join(all, ",")
}

func barsToReload(c *Config) Diagnostics {
	return slices.DeleteFunc(slices.Clone(c.Warnings), func(w Diagnostic) bool { return !w.BarsReload() })
}

func TestANodeBootsWithMountsThatAReloadRefuses(t *testing.T) {
	const skipping = "{device: /b, path: /b, options: noload}"
	for mount, want := range map[string]string{
		skipping: "noload without ro",
		"{device: /b, path: /a, options: 'ro,norecovery,rw'}":                  "norecovery without ro",
		"{device: /b, path: /a, options: x-" + strings.Repeat("x", 5000) + "}": "has 5002 bytes",
		disks(257, "/dev/disk/by-id/x"):                                        "lists 257 disks",
		disks(200, "/dev/sdb") + "," + skipping:                                "there are more problems",
		"{device: /dev/sdb, path: /a}":                                         "",
	} {
		c := yamlConfig(t, "apps: {a: {mount: ["+mount+"]}}")
		if got := barsToReload(c).Error(); !strings.Contains(got, want) || (got == "") != (want == "") || len(c.Apps[0].Mounts) != strings.Count(mount, "device") {
			t.Errorf("%.80s: got %d disks and %q, want %q", mount, len(c.Apps[0].Mounts), got, want)
		}
	}
}
