package config

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
	"github.com/regent/regent/policy/resource/drbd"
)

// The name becomes a part of paths and of a drop-in. systemd's limit must also fit the name of the slice.
var serviceName = lazy.Compile(`^\w[\w:.-]{0,49}(@[\w:.-]{1,50})?\.service$`)

// HasProcesses reports whether the app is a command or a unit.
func (a App) HasProcesses() bool { return len(a.Command) > 0 || a.Unit != "" }

// HasOwnStopTime reports whether the app is a unit whose own TimeoutStopSec limits a planned stop.
func (a App) HasOwnStopTime() bool {
	return a.Unit != "" && !a.StopTimeoutGiven && a.Stop.Timeout == DefaultStopTimeout
}

// IsOneshot reports whether the app is a unit whose stop is a part of its cleanup. See Config.WithOneshots.
func (a App) IsOneshot() bool { return a.Cleanup.oneshot }

// WithOneshots returns the configuration with what only systemd knows: which units have Type=oneshot. It does not change c.
func (c *Config) WithOneshots(is func(App) bool) *Config {
	original := c
	for i, a := range c.Apps {
		if a.Unit != "" && a.Compose == "" && is(a) != a.IsOneshot() {
			if c == original {
				c = new(*c)
				c.Apps = slices.Clone(c.Apps)
			}
			c.Apps[i].Cleanup.oneshot = !a.IsOneshot()
		}
	}
	return c
}

// stopTimeout returns the field for stop.timeout. It prints no default for a unit, because that would override the unit's own time.
func stopTimeout(a *App) field {
	f := duration(&a.Stop.Timeout, 0).before(func(*decoder, *tree.Value) { a.StopTimeoutGiven = true })
	f = f.orAuto(func(*decoder) { a.Stop.Timeout, a.StopTimeoutGiven = DefaultStopTimeout, false })
	return f.printIfUnset(func() bool { return a.HasOwnStopTime() }, "")
}

func unit(dst *string) field {
	return bind(dst, "`NAME.service`", quoteIfSet, func(d *decoder, v tree.Value, _ string) string {
		const expected = "a systemd service such as nginx.service"
		switch name := d.text(v, expected); {
		case name == "regent.service":
			d.errorf(v.At, "regent can't run itself").Hint = "name the service of your program"
		case strings.HasPrefix(name, "drbd-promote@") && serviceName.MatchString(name):
			d.warnf(v.At, "%s: %s", tree.Clip(name), drbd.Risk).Hint = drbd.WayOut
			return name
		case name == "" || serviceName.MatchString(name):
			return name
		case !strings.Contains(name, ".") && name != "regent" && serviceName.MatchString(name+".service"):
			d.errorf(v.At, "the unit %s has no suffix", name).Hint = "write " + name + ".service"
		default:
			e := d.expected(v, expected)
			e.Hint = cmp.Or(e.Hint, unitHint(name))
		}
		return ""
	})
}

// unitHint names the service behind a path, a Quadlet of podman, or another type of unit.
func unitHint(name string) string {
	suffix := path.Ext(name)
	stem := strings.TrimSuffix(path.Base(name), suffix)
	if suffix == ".pod" {
		stem += "-pod"
	}
	service := stem + ".service"
	switch {
	case suffix == ".mount", suffix == ".automount":
		return "for a disk, write mount: {device: LABEL=data, path: /srv/data}"
	case service == "regent.service" || !serviceName.MatchString(service):
		return ""
	case suffix == ".service", suffix == ".socket", suffix == ".path":
		return "write " + service
	case suffix == ".container", suffix == ".kube", suffix == ".pod":
		return "name the service that podman makes of this Quadlet: write " + service
	case suffix == ".timer":
		return "give the app the key schedule for the times of the timer, and write " + service
	}
	return ""
}

// checkUnits refuses the keys that only systemd could apply to a unit.
func (d *decoder) checkUnits(c *Config) {
	for i, a := range c.Apps {
		c.Apps[i].StopTimeoutGiven = a.StopTimeoutGiven && (a.Unit != "" || a.Compose != "")
		if c.Apps[i].Cleanup.bareAt = (tree.Position{}); a.Cleanup.bare && a.Unit == "" && len(a.Cleanup.Command) == 0 {
			d.errorf(a.Cleanup.bareAt, "cleanup has no command").Hint = "write {command: [PROGRAM, ARGUMENT], timeout: 1s}"
		}
		refuse := func(given bool, key, setting string) {
			if given && a.Unit != "" {
				d.errorf(d.entryAt[entryID{"apps", string(a.Name)}], "%s is a unit, so it can't have %s", a.Name, key).Hint = "set " + setting + " in the unit. Run: systemctl edit " + a.Unit
			}
		}
		refuse(a.Limits != policy.Limits{}, "limits", "MemoryMax, CPUQuota, TasksMax or LimitNOFILE")
		refuse(a.Stop.Signal != "TERM", "stop.signal", "KillSignal")
		refuse(a.Checks.Ready.Notify || a.Checks.Health.Notify, "a notify check", "Type=notify or WatchdogSec")
	}
}
