package config

// This file says who owns each key, and compares the keys that belong to a node.

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Settings are keys, such as "lease" or "apps.web.command", with their values as text. A key that is not set is left out.
type Settings map[string]string

// Differing returns the keys whose values differ, sorted.
func (s Settings) Differing(other Settings) []string { return differing(s, other) }

func differing[K ~string, V comparable](a, b map[K]V) []K {
	return slices.DeleteFunc(union(sortedKeys(a), sortedKeys(b)), func(key K) bool { return a[key] == b[key] })
}

// Hashed returns the settings with a hash in place of each value.
func (s Settings) Hashed(hash func(string) string) Settings {
	hashed := Settings{}
	for _, key := range sortedKeys(s) {
		hashed[key] = hash(key + "\x00" + s[key])
	}
	return hashed
}

func (s Settings) add(prefix string, keys []key) {
	for _, k := range keys {
		if value := k.print(); value != "" && !strings.HasPrefix(value, "# ") {
			s[prefix+k.name] = strings.ReplaceAll(strings.TrimSpace(value), "\n", ", ")
		}
	}
}

// OwnSettings returns everything that belongs to the node, and that "config apply" therefore leaves out.
func (c *Config) OwnSettings() Settings { return new(Printer).OwnSettings(c) }

// Printer remembers the settings of each app as text, so a configuration costs only as much as it differs from the last ones.
// The zero value is ready.
type Printer struct{ own, compared printed }

// printed has the latest versions of each app. A node asks about the one that it runs, and the one in its files.
type printed map[policy.App][]printedApp

type printedApp struct {
	App
	text Settings
}

func (p *printed) of(a App) Settings {
	known := (*p)[a.Name]
	for _, k := range slices.Backward(known) {
		if k.isLike(a) {
			return k.text
		}
	}
	text := a.hashedSettings()
	*p = put(*p, a.Name, append(known[max(len(known)-1, 0):], printedApp{a, text}))
	return text
}

// isLike is true only if two apps have the same settings. It is much quicker than a comparison of their texts.
func (a App) isLike(b App) bool {
	a.entry.nodesAt, a.entry.timeoutAt = b.entry.nodesAt, b.entry.timeoutAt
	return reflect.DeepEqual(a, b)
}

// OwnSettings is Config.OwnSettings.
func (p *Printer) OwnSettings(c *Config) Settings {
	s := c.nodeSettings()
	for _, a := range c.Apps {
		maps.Copy(s, p.own.of(a))
	}
	return s
}

// SameApp reports whether two configurations certainly say the same about an app, and about the apps that it runs with.
func SameApp(a, b *Config, app policy.App) bool {
	members := a.Together(app)
	if !slices.Equal(members, b.Together(app)) || !policy.SameSpecs(a.specsOf(app), b.specsOf(app)) {
		return false
	}
	own, ok := a.App(app)
	return ok && !slices.ContainsFunc(slices.Concat(members, own.With, own.Beside, []policy.App{app}), func(member policy.App) bool {
		x, inA := a.App(member)
		y, inB := b.App(member)
		return !inA || !inB || !x.isLike(*y)
	})
}

func (c *Config) specsOf(app policy.App) []policy.Spec {
	if s := policy.FindSpec(c.Specs, app); s != nil {
		return []policy.Spec{*s}
	}
	return nil
}

// nodeSettings returns the keys that are neither a part of the specification nor of an app. It also leaves out remote_apply,
// which a node reads from its disk each time.
func (c *Config) nodeSettings() Settings {
	s := Settings{}
	s.add("", slices.DeleteFunc(c.keys(), func(k key) bool {
		return slices.Contains([]string{"rules", "distributed", "apps", "remote_apply"}, k.name)
	}))
	return s
}

// settings returns the app's keys without those of the specification.
func (a App) settings() Settings {
	keys := a.keys()
	if !a.Local {
		shared := a.specKeys()
		keys = slices.DeleteFunc(keys, func(k key) bool { return findKey(shared, k.name) != nil })
	}
	s := Settings{}
	s.add(appKey(a.Name)+".", keys)
	return s
}

// hashedSettings returns the settings that nodes compare. The same file must give the same text as in version 0.7.0,
// in which the default of on_failure was "continue".
func (a App) hashedSettings() Settings {
	a.Cleanup.Blocks = a.Cleanup.Blocks && a.Cleanup.onFailureGiven
	return a.settings()
}

func appKey(app policy.App) string { return "apps." + string(app) }

// AppOf returns the app that a key belongs to, or "".
func AppOf(key string) policy.App {
	if parts := strings.Split(key, "."); parts[0] == "apps" && len(parts) > 1 {
		return policy.App(parts[1])
	}
	return ""
}

// comparedAppsMax keeps heartbeats small. With more apps, all of them share the one key "apps".
const comparedAppsMax = 100

// Compared returns the settings that are usually the same on all nodes: the timing, the ports, and one
// entry "apps.APP" for each app that has a command. Its addresses have an entry of their own, because they must be the same.
// A client node needs no timing and no ports in its files.
func (p *Printer) Compared(c *Config, self node.Name, lease policy.Lease) Settings {
	if lease.ShortIsDefault || lease.FarPulses && c.Lease == shortestExternal { // the same file gives a node with apps in Go only the long lease
		lease.Short = 0
	}
	s := Settings{"lease": (cmp.Or(lease.Short, lease.TTL) - lease.Reset).String(), "kv_outage": lease.KVOutage.String(), "ports": inline(c.portKeys()).print()}
	if c.ClientOnly(self) {
		unset := map[string]bool{"lease": c.Lease == 0, "kv_outage": c.KVOutage == 0, "ports": c.Ports == defaultPorts}
		for _, key := range sortedKeys(unset) {
			if unset[key] {
				delete(s, key)
			}
		}
	}
	apps := slices.DeleteFunc(slices.Clone(c.Apps), func(a App) bool { return !a.Defined() })
	texts := convert(apps, func(a App) string {
		// The hashes must equal those of 0.7.0, which have the defaults too.
		a.StopTimeoutGiven = true
		a.RestartGiven = true
		return printMap(p.compared.of(a), plain)
	})
	if len(apps) > comparedAppsMax {
		s["apps"] = strings.Join(texts, "")
		return s
	}
	for i, a := range apps {
		s[appKey(a.Name)] = texts[i]
		if len(a.FloatingIPs) > 0 { // without the interfaces, whose names may differ
			s[appKey(a.Name)+".floating_ip"] = join(union(convert(a.FloatingIPs, func(ip FloatingIP) string { return ip.Address.Addr().String() })), plain)
		}
		if len(a.Data) > 0 { // the paths may differ
			s[appKey(a.Name)+".data"] = strconv.Itoa(len(a.Data))
		}
	}
	return s
}

// CompareOwn returns the keys that may differ between two nodes, but usually should not. It compares only the apps
// that both configurations define.
func CompareOwn(a, b *Config) (keys []string) {
	if len(a.Specs) > 0 && len(b.Specs) > 0 { // otherwise one file may only add to the other
		keys = slices.DeleteFunc(a.nodeSettings().Differing(b.nodeSettings()), func(key string) bool { return key != "lease" && key != "kv_outage" })
	}
	for _, x := range a.Apps {
		if y, ok := b.App(x.Name); ok && x.Defined() && y.Defined() && x.Local == y.Local && a.Rules == b.Rules {
			keys = append(keys, x.settings().Differing(y.settings())...)
		}
	}
	return keys
}

// Advice says how a running node gets a new value of a key of OwnSettings. It is empty if a reload applies the key.
func Advice(key string) string {
	switch app := AppOf(key); {
	case key == "servers", key == "arbiter":
		return "The key counts only at the first boot. To change the voters, see: regent voters --help"
	case key == "nats":
		return "If the key names another NATS or account, stop ALL nodes before you start one, or apps run twice. Otherwise restart the node"
	case key == "permissions":
		return "Run: regent permit APP true|false --on NODE"
	case key == "application_env", key == "hosts", key == "addresses", key == "sync", app != "" && key != appKey(app)+".logs":
		return ""
	}
	return "Restart the node"
}
