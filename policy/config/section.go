package config

import (
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/erlterm"
	"github.com/regent/regent/policy/node"
)

// section reads a section of an Erlang file.
func (d *decoder) section(name string, v value) {
	d.beginSection(erlang)
	switch name {
	case "kernel":
		d.kernel(v)
	case "regent":
		d.object(v, "regent", d.regentKeys()...)
	default:
		d.environment(name, v)
	}
}

// yamlFile reads a YAML file.
func (d *decoder) yamlFile(v value) {
	d.beginSection(yaml)
	if v.kind != kindMap {
		d.errorf(v.at, "", "expected a mapping with keys like distributed and apps, found %v", v)
		return
	}
	d.object(v, "the configuration", d.yamlKeys()...)
}

func (d *decoder) beginSection(s syntax) {
	if len(d.apps) == 0 {
		d.syntax = s
	}
}

// kernel reads OTP's section kernel. Real files have many parameters there that regent doesn't use.
// They are kept, with a warning.
func (d *decoder) kernel(v value) {
	ours := d.kernelKeys()
	var other []Value
	d.eachKey(v, "kernel", func(name string, p pair) {
		if i := slices.IndexFunc(ours, func(f field) bool { return f.name == name }); i >= 0 {
			ours[i].read(p.val)
			return
		}
		hint := d.suggest(name, ours)
		if !strings.HasPrefix(hint, "did you mean") {
			hint = ""
		}
		d.warnf(p.key.at, hint, "kernel parameter %s has no effect here", clip(name))
		other = append(other, Value{name, string(p.val.appendJSON(nil))})
	})
	d.addEnvironment("kernel", other)
}

func (d *decoder) addEnvironment(app string, values []Value) {
	if len(values) > 0 {
		d.config.Env = append(d.config.Env, Section{app, values})
	}
}

// environment reads the section of another application.
func (d *decoder) environment(app string, v value) {
	var values []Value
	d.eachKey(v, app, func(name string, p pair) {
		values = append(values, Value{name, string(p.val.appendJSON(nil))})
	})
	d.addEnvironment(app, values)
}

func (d *decoder) readEnvironments(v value) {
	for _, p := range d.pairs(v, "application_env") {
		name, ok := d.text(p.key, "an application")
		switch {
		case !ok:
		case name == "regent":
			d.errorf(p.key.at, "its keys stand at the top", "regent has no environment")
		case utf8.RuneCountInString(name) > erlterm.MaxAtom:
			d.errorf(p.key.at, "", "name of an application of more than %d characters", erlterm.MaxAtom)
		case name == "kernel":
			d.kernelEnvironment(p.val)
		default:
			d.environment(name, p.val)
		}
	}
}

// kernelEnvironment reads parameters of kernel from YAML's application_env. Parameters that regent
// uses are errors there, because they have another place in YAML.
func (d *decoder) kernelEnvironment(v value) {
	ours := d.kernelKeys()
	for _, p := range v.pairs {
		if i := slices.IndexFunc(ours, func(f field) bool { return f.name == p.key.text }); i >= 0 {
			hint, _ := rightPlace(p.key.text)
			d.errorf(p.key.at, hint, "%s has another place in YAML", p.key.text)
			return
		}
	}
	d.environment("kernel", v)
}

// positive reads a duration greater than 0 and stores it with its position.
func (d *decoder) positive(v value, what string, dst *time.Duration, at *Position) {
	if n, ok := d.duration(v, what, time.Millisecond, time.Millisecond); ok {
		*dst, *at = n, v.at
	}
}

func (d *decoder) readArbiter(v value) {
	if n, ok := d.node(v); ok {
		d.config.Arbiter, d.config.at.arbiter = n.value, n.at
	}
}

// syncTimeout reads a time greater than 0, or infinity (OTP: kernel_config).
func (d *decoder) syncTimeout(v value, what string) {
	if t, ok := d.timeout(v, what, time.Millisecond); ok {
		d.config.Sync.Timeout, d.config.Sync.Defined = t, true
	}
}

func (d *decoder) readPermissions(v value) {
	d.permissions = nil
	for _, p := range d.pairs(v, "permissions") {
		app, ok := d.app(p.key)
		permitted, ok2 := d.bool(p.val, "the permission")
		if ok && ok2 {
			d.permissions = append(d.permissions, located[Permission]{Permission{app, permitted}, p.key.at})
		}
	}
	slices.SortFunc(d.permissions, func(a, b located[Permission]) int { return strings.Compare(string(a.value.App), string(b.value.App)) })
}

func (d *decoder) readHosts(v value) {
	for _, p := range d.pairs(v, "hosts") {
		name, ok := d.text(p.key, "a host name")
		addr, ok2 := d.text(p.val, "an address")
		if ok && ok2 && d.hostText(p.key, name) && d.hostText(p.val, addr) {
			d.config.Hosts = append(d.config.Hosts, Host{name, addr})
		}
	}
}

// hostText returns false if s can't be a host name or an IP address.
func (d *decoder) hostText(v value, s string) bool {
	if _, err := node.Parse("x@" + s); err != nil {
		d.errorf(v.at, "", "invalid host %s", quote(s))
		return false
	}
	return true
}

// readAddresses reads the key addresses. An address keeps what earlier files say about its node.
func (d *decoder) readAddresses(v value) {
	readNodes(d, v, "addresses", d.addresses, d.addressKeys, func(n node.Name) Address {
		a := d.addresses[n].value
		a.Node = n
		return a
	})
}

// readNodes reads a mapping whose keys are nodes into dst. start returns the value of a node before
// its keys are read.
func readNodes[T any](d *decoder, v value, what string, dst map[node.Name]located[T], keys func(*T) []field, start func(node.Name) T) {
	for _, p := range d.pairs(v, what) {
		n, ok := d.node(p.key)
		item := start(n.value)
		d.object(p.val, what, keys(&item)...)
		if ok {
			dst[n.value] = located[T]{item, n.at}
		}
	}
}

// readCookies reads nodes of other clusters (OTP: erlang:set_cookie/2).
func (d *decoder) readCookies(v value) {
	readNodes(d, v, "cookies", d.cookies, d.cookieKeys, func(n node.Name) Foreign { return Foreign{Node: n} })
}

// hostPort reads HOST:PORT. An IPv6 address must be in brackets.
func (d *decoder) hostPort(v value) (string, bool) {
	s, ok := d.text(v, "HOST:PORT")
	if !ok {
		return "", false
	}
	host, port, found := cutPort(s)
	n, err := strconv.Atoi(port)
	if !found || err != nil || n < 1 || n > 65535 || strconv.Itoa(n) != port || host == "" {
		d.errorf(v.at, "", "expected HOST:PORT, found %s", quote(s))
		return "", false
	}
	return s, d.hostText(v, host)
}

func cutPort(s string) (host, port string, found bool) {
	i := strings.LastIndexByte(s, ':')
	if i < 0 {
		return s, "", false
	}
	host, port = s[:i], s[i+1:]
	if inner, ok := strings.CutPrefix(host, "["); ok {
		inner, ok = strings.CutSuffix(inner, "]")
		return inner, port, ok
	}
	return host, port, !strings.Contains(host, ":")
}

// readDistributed reads OTP's list of {App, [Timeout,] Nodes}, or YAML's list of mappings.
func (d *decoder) readDistributed(v value) {
	items, ok := d.list(v, "a list of apps for distributed")
	if !ok {
		return
	}
	d.distributed, d.config.at.distributed = nil, v.at
	seen := map[policy.App]Position{}
	for _, item := range items {
		e, ok := d.entry(item)
		if !ok {
			continue
		}
		if first, again := seen[e.app]; again {
			d.errorf(e.at, "", "duplicate app %s in distributed, first at %v", e.app, first)
			continue
		}
		seen[e.app] = e.at
		d.distributed = append(d.distributed, e)
	}
}

// entry is an entry of distributed.
type entry struct {
	app     policy.App
	timeout policy.Timeout
	groups  [][]located[node.Name]
	at      Position
	syntax  syntax
}

func (d *decoder) entry(v value) (entry, bool) {
	if v.syntax == erlang {
		return d.erlangEntry(v)
	}
	e := entry{at: v.at, syntax: yaml}
	before := len(d.errors)
	d.object(v, "an entry of distributed", d.entryKeys(&e)...)
	if len(d.errors) == before {
		switch {
		case e.app == "":
			d.errorf(v.at, "", "an entry of distributed does not name its app")
		case e.groups == nil:
			d.errorf(v.at, "", "an entry of distributed does not name its nodes")
		}
	}
	return e, e.app != "" && e.groups != nil
}

func (d *decoder) erlangEntry(v value) (entry, bool) {
	e := entry{at: v.at, syntax: erlang}
	if n := len(v.items); v.kind != kindTuple || n < 2 || n > 3 {
		d.errorf(v.at, "", "expected {App, Nodes} or {App, Timeout, Nodes}, found %v", v)
		return e, false
	}
	ok := true
	app, ok1 := d.app(v.items[0])
	if len(v.items) == 3 {
		e.timeout, ok = d.timeout(v.items[1], "Timeout", 0)
	}
	groups, ok2 := d.groups(v.items[len(v.items)-1])
	e.app, e.groups, e.at = app, groups, v.items[0].at
	return e, ok && ok1 && ok2
}

// groups reads a list of nodes in the order of priority. Nodes of the same priority are a tuple in
// Erlang and a nested list in YAML.
func (d *decoder) groups(v value) ([][]located[node.Name], bool) {
	items, ok := d.list(v, "a list of nodes")
	if ok && len(items) == 0 {
		d.errorf(v.at, "", "the list of nodes is empty: the app could run nowhere")
		return nil, false
	}
	var groups [][]located[node.Name]
	seen := map[node.Name]Position{}
	for _, item := range items {
		group, good := d.group(item)
		for _, n := range group {
			good = d.unrepeated(seen, n, "the list") && good
		}
		groups = append(groups, group)
		ok = ok && good
	}
	return groups, ok
}

func (d *decoder) group(v value) ([]located[node.Name], bool) {
	equals := kindTuple
	if v.syntax == yaml {
		equals = kindList
	}
	if v.kind != equals {
		v.items = []value{v}
	}
	if len(v.items) == 0 {
		d.errorf(v.at, "", "expected a node name, found an empty group")
		return nil, false
	}
	var group []located[node.Name]
	all := true
	for _, item := range v.items {
		n, ok := d.node(item)
		if ok {
			group = append(group, n)
		}
		all = all && ok
	}
	return group, all
}
