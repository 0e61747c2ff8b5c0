package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// unapplied names what a file says, but "config apply" leaves to each node. It compares keyed hashes, so it needs the cookie.
func (c *client) unapplied(ctx context.Context, doc *status.Document, cfg *config.Config) []string {
	ctx, cancel := context.WithTimeout(ctx, 2*service.AskMax)
	defer cancel()
	own := cfg.OwnSettings()
	for _, key := range []string{"servers", "arbiter", "hosts"} { // the voters are checked on their own, and flags add hosts
		delete(own, key)
	}
	var hashes config.Settings
	var cookie string
	if c.cookieKeys != nil {
		hashes, cookie = own.Hashed(c.cookieKeys.Hasher()), c.cookieKeys.Fingerprint()
	}
	differing, unknown := map[string][]node.Name{}, []node.Name{}
	for _, p := range c.planReloads(ctx, answeringNodes(doc)) {
		if p.err != nil || p.Cookie != cookie {
			unknown = append(unknown, p.node)
			continue
		}
		for _, key := range hashes.Differing(p.Hashes) {
			if name := describedBy(cfg, own, p, key); name != "" && !slices.Contains(differing[name], p.node) {
				differing[name] = append(differing[name], p.node)
			}
		}
	}
	lines := []string{}
	for _, key := range slices.Sorted(maps.Keys(differing)) {
		advice := cmp.Or(config.Advice(key), "Run: regent reload --all")
		lines = append(lines, fmt.Sprintf("%s"+differsOn+"%s. Each node takes this key from its own file. %s", key, status.Join(differing[key], ", "), advice))
	}
	if len(unknown) > 0 {
		lines = append(lines, fmt.Sprintf("commands, environment, users and lease, which could not be compared with %s. If they have changed, run: regent reload --all", status.Join(unknown, ", ")))
	}
	return lines
}

const differsOn = " differs on "

// joinSimilar shortens the result of unapplied, because one change in a file may affect hundreds of apps. Of the lines
// that differ only in their key, it keeps the first three, and counts the others.
func joinSimilar(lines []string) (short []string) {
	const shownMax = 3
	total, seen := map[string]int{}, map[string]int{}
	for _, line := range lines {
		_, rest, _ := strings.Cut(line, differsOn)
		total[rest]++
	}
	for _, line := range lines {
		_, rest, _ := strings.Cut(line, differsOn)
		if seen[rest]++; seen[rest] <= shownMax || total[rest] == shownMax+1 {
			short = append(short, line)
		} else if seen[rest] == shownMax+1 {
			short = append(short, fmt.Sprintf("the same for %d more keys. To list them, run: regent reload --all --dry-run", total[rest]-shownMax))
		}
	}
	return short
}

// describedBy returns the name under which a differing key is reported, or "" if the file says nothing about the key on that node.
func describedBy(cfg *config.Config, own config.Settings, p nodePlan, key string) string {
	app := config.AppOf(key)
	if app == "" {
		hasCommands := slices.ContainsFunc(cfg.Apps, config.App.Defined)
		if key == "sync" || key == "permissions" || own[key] == "" && key != "lease" && key != "kv_outage" || own[key] == "" && !hasCommands {
			return "" // each node has its own, or the file has only the specification
		}
		return key
	}
	command := "apps." + string(app) + ".command"
	if unit := "apps." + string(app) + ".unit"; own[unit] != "" {
		command = unit
	}
	spec, _ := cfg.Spec(app)
	switch {
	case own[command] == "", spec != nil && !slices.Contains(spec.Nodes(), p.node):
		return ""
	case p.Hashes[command] == "": // a new app: don't list all its defaults
		return command
	}
	return key
}
