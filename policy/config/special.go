package config

// This file has the fields for keys that need custom parsing.

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
	"github.com/regent/regent/policy/node"
)

// distributed returns a field that reads the app, the failover timeout and the nodes of each specification.
// decoder.finish adds the rest.
func distributed(dst *[]policy.Spec) field {
	var s policy.Spec
	keys := distributedKeys(&s)
	f := field{allowed: "list of entries", keys: keys}
	f.read = func(d *decoder, v tree.Value, _ string) {
		*dst, d.config.at.nodes, d.distributedRules = nil, nil, ""
		seen := map[policy.App]Position{}
		for _, item := range d.list(v, "a list of apps for distributed") {
			s = policy.Spec{}
			at := d.distributedEntry(item, &s, keys)
			if s.App == "" || s.Groups == nil {
				continue
			}
			if first, again := seen[s.App]; again {
				d.errorf(at, "duplicate app %s in distributed, first at %v", s.App, first)
				continue
			}
			seen[s.App] = at
			*dst, d.distributedRules = append(*dst, s), rulesOfSyntax(v)
		}
	}
	f.print = func() string {
		return lines(*dst, func(s policy.Spec) string { return "\n- " + inline(distributedKeys(&s)).print() })
	}
	return f
}

// distributedEntry reads an entry into s, and returns the position of the app's name.
func (d *decoder) distributedEntry(v tree.Value, s *policy.Spec, keys []key) Position {
	if n := len(v.Items); v.Erlang {
		if v.Kind != tree.Tuple || n < 2 || n > 3 {
			d.expected(v, "{App, Nodes} or {App, Timeout, Nodes}")
			return v.At
		}
		s.App, s.Groups = d.app(v.Items[0]), d.nodeGroups(v.Items[n-1], "")
		if n == 3 {
			s.Timeout = d.timeout(v.Items[1], "Timeout", 0)
		}
		return v.Items[0].At
	}
	before := len(d.errors)
	d.object(v, "an entry of distributed", "", keys)
	if len(d.errors) == before && s.App == "" {
		d.errorf(v.At, "an entry of distributed does not name its app")
	}
	if len(d.errors) == before && s.Groups == nil {
		d.errorf(v.At, "an entry of distributed does not name its nodes")
	}
	if i := slices.IndexFunc(v.Pairs, func(p tree.Pair) bool { return p.Key.Text == "app" }); i >= 0 {
		return v.Pairs[i].Value.At
	}
	return v.At
}

func nodeGroups(dst *[][]node.Name) field {
	group := func(g []node.Name) string {
		if len(g) == 1 {
			return quote(g[0])
		}
		return quoteList(g)
	}
	format := func(groups [][]node.Name) string { return "[" + join(groups, group) + "]" }
	return bind(dst, "list of nodes, `all`", format, (*decoder).nodeGroups)
}

// nodeGroups reads nodes in the order of priority. Equal nodes are a tuple in Erlang and a nested
// list in YAML.
func (d *decoder) nodeGroups(v tree.Value, _ string) (groups [][]node.Name) {
	if v.IsText() && v.Text == "all" {
		return d.allNodes(v)
	}
	switch strings.ToLower(strings.TrimRight(v.Text, ".,;")) {
	case "all", "any", "*":
		d.expected(v, "a list of nodes").Hint = "for one instance on any machine of the file, write all"
		return nil
	case each, "every", "everywhere", "local":
		d.expected(v, "a list of nodes").Hint = "for one instance on each node, write nodes: each in the app, and leave it out of distributed"
		return nil
	}
	before := len(d.errors)
	if v.IsList() && len(v.Items) == 0 {
		d.errorf(v.At, "the list of nodes is empty: the app could run nowhere")
	}
	seen := map[node.Name]Position{}
	for _, item := range d.list(v, "a list of nodes") {
		group := []tree.Value{item}
		if item.Kind == tree.Tuple || item.Kind == tree.List && !item.Erlang {
			group = item.Items
		}
		if item.Kind == tree.Map && !item.Erlang {
			d.expected(item, "a node name").Hint = "in YAML, equal nodes are a nested list: [a@h, [b@h, c@h]]"
			continue
		}
		if len(group) == 0 {
			d.errorf(item.At, "expected a node name, found an empty group")
		}
		groups = append(groups, d.nodes(group, "the list", seen))
	}
	if len(d.errors) > before {
		return nil
	}
	d.config.at.mention(slices.DeleteFunc(slices.Concat(groups...), isHostOnly), seen)
	return groups
}

func servers(c *Config) field {
	f := nodeList(&c.Servers, &c.at.servers)
	f.print = func() string {
		if len(c.Servers) == 0 && len(c.Specs) > 0 {
			return "# " + quoteList(c.defaultVoters("")) + ", or none with an external NATS"
		}
		return quoteListIfSet(c.Servers)
	}
	return f
}

func permissions(dst *map[policy.App]bool) field {
	create := func(d *decoder, name tree.Value) (policy.App, bool) { return d.app(name), true }
	value := func(permitted *bool) field {
		f := boolean(permitted)
		f.read = func(d *decoder, v tree.Value, _ string) { *permitted = d.bool(v, "the permission") }
		return f
	}
	// As in OTP, a later file replaces the whole list.
	return entries(dst, "APP", create, value).before(func(*decoder, *tree.Value) { *dst = nil })
}

func hosts(dst *map[string]string) field {
	create := func(d *decoder, name tree.Value) (string, string) {
		return d.host(name.At, d.text(name, "a host name")), ""
	}
	return entries(dst, "HOST", create, func(addr *string) field {
		return bind(addr, "address", quoteIfSet, func(d *decoder, v tree.Value, _ string) string {
			address := d.host(v.At, inBrackets.ReplaceAllString(d.text(v, "an address"), "$1"))
			if !hostAndPort.MatchString(address) { // PortMap refuses a port
				d.warnAboutAddress(v.At, address)
			}
			return address
		})
	})
}

var inBrackets = lazy.Compile(`^\[(.+)\]$`)

// host checks that s can be a host name or an IP address.
func (d *decoder) host(at Position, s string) string {
	if _, err := node.Parse("x@" + s); err != nil && s != "" {
		d.errorf(at, "invalid host %q", tree.Clip(s)).Hint = cmp.Or(templateHint(s), hostHint(s))
	}
	return s
}

func addresses(dst *map[node.Name]Address) field {
	create := func(d *decoder, name tree.Value) (node.Name, Address) { return d.nodeOrHost(name), Address{} }
	return entries(dst, "NODE", create, func(a *Address) field { return block(a.keys()) })
}

// hostAndPort matches [IPv6]:PORT and HOST:PORT.
var hostAndPort = lazy.Compile(`^(?:\[(.+)\]|([^:\[][^:]*)):([1-9]\d*)$`)

func hostPort(dst *string) field {
	return bind(dst, "`HOST:PORT`", quoteIfSet, func(d *decoder, v tree.Value, _ string) string {
		s := d.text(v, "HOST:PORT")
		if m := hostAndPort.FindStringSubmatch(s); m != nil {
			if port, _ := strconv.Atoi(m[3]); port <= maxPort {
				d.warnAboutAddress(v.At, d.host(v.At, cmp.Or(m[1], m[2])))
				return s
			}
		}
		if s != "" {
			d.errorf(v.At, "expected HOST:PORT, found %q", tree.Clip(s)).Hint = cmp.Or(templateHint(s), hostPortHint(s))
		}
		return ""
	})
}

func cookies(dst *map[node.Name]Foreign) field {
	create := func(d *decoder, name tree.Value) (node.Name, Foreign) {
		if isHostName(name) {
			d.errorf(name.At, "the file can't know the node on the host %s, which is in another cluster", name.Text).Hint = "write the node's whole name, such as " + defaultBase + "@" + name.Text
			return "", Foreign{}
		}
		return d.node(name), Foreign{}
	}
	return entries(dst, "NODE", create, func(f *Foreign) field {
		// A later file replaces the whole entry instead of merging with it.
		return block(f.keys()).before(func(*decoder, *tree.Value) { *f = Foreign{} })
	})
}

// environments returns the field for YAML's form of the Erlang sections of other applications.
func environments(env map[string]map[string]string) field {
	f := field{entry: "APP.KEY", allowed: "anything"}
	f.read = func(d *decoder, v tree.Value, what string) {
		for _, p := range d.pairs(v, what) {
			switch app := d.text(p.Key, "an application"); {
			case app == "regent":
				d.errorf(p.Key.At, "regent has no environment").Hint = "put its keys at the top of the file"
			case utf8.RuneCountInString(app) > tree.MaxAtom:
				d.errorf(p.Key.At, "name of an application of more than %d characters", tree.MaxAtom)
			case app != "":
				d.noteStray(stray{app, what, p.Value})
				d.environment(app, p.Value)
			}
		}
	}
	f.print = func() string {
		return printMap(env, func(values map[string]string) string { return printMap(values, plain) })
	}
	return f
}

// apps returns a field that only remembers its values. decoder.finish reads them, because the defaults
// of an app depend on the key "rules", which a later file can set.
func apps() field {
	f := appEntries(nil)
	f.print = func() string { return "" } // see Config.YAML
	f.read = func(d *decoder, v tree.Value, _ string) {
		d.apps = append(d.apps, v)
		d.noteEmptyApps(v)
		if len(v.Pairs)+len(v.Items) > 0 {
			d.appRules = rulesOfSyntax(v)
		}
	}
	return f
}

func appEntries(dst *map[policy.App]App) field {
	create := func(d *decoder, name tree.Value) (policy.App, App) {
		app := d.app(name)
		return app, newApp(app, d.config.Rules)
	}
	return entries(dst, "APP", create, func(a *App) field {
		f := block(a.keys())
		f.read = func(d *decoder, v tree.Value, _ string) { d.object(v, inApp, "", f.keys) }
		return f
	})
}

func command(dst *[]string) field {
	return bind(dst, "list of strings", quoteListIfSet, func(d *decoder, v tree.Value, _ string) (args []string) {
		switch {
		case !v.IsList():
			if e := d.expected(v, "a list of strings for command"); v.Kind == tree.String {
				e.Hint = noShellHint
			}
		case len(v.Items) == 0:
			d.errorf(v.At, "command is empty")
		default:
			program := asText(v.Items[0])
			warnAboutExpansion(d, &program)
			if len(v.Items) == 1 && strings.Contains(program.Text, " ") || strings.Contains(program.Text, " -") {
				d.warnf(program.At, "the name of the program has a space").Hint = noShellHint
			}
			args = append(args, d.text(program, "a string of the command"))
			for _, item := range v.Items[1:] {
				args = append(args, d.textOrEmpty(asText(item), "a string of the command"))
			}
			d.warnAboutShellSyntax(args, v.Items)
		}
		return args
	})
}

func variables(dst *map[string]string) field {
	create := func(d *decoder, v tree.Value) (string, string) {
		name := d.text(v, "the name of a variable")
		if strings.Contains(name, "=") {
			d.errorf(v.At, "invalid name of a variable: %q", tree.Clip(name))
		}
		if strings.HasPrefix(name, "REGENT_") {
			d.warnf(v.At, "%s may be replaced: names with REGENT_ are set for every app", tree.Clip(name))
		}
		return name, ""
	}
	return entries(dst, "NAME", create, func(value *string) field {
		return bind(value, "string", quote, func(d *decoder, v tree.Value, _ string) string {
			return d.textOrEmpty(asText(v), "a string for the variable")
		}).before(warnAboutExpansion)
	})
}

func signal(dst *string) field {
	f := oneOf(dst, "TERM", "INT", "QUIT", "HUP", "USR1", "USR2", "ABRT", "ALRM", "PIPE", "WINCH", "KILL")
	f.allowed = "signal"
	f.choices = append(f.choices, convert(f.choices, func(name string) string { return "SIG" + name })...)
	return f.before(func(_ *decoder, v *tree.Value) { v.Text = strings.TrimPrefix(v.Text, "SIG") })
}

func window(dst *policy.Window) field {
	return bind(dst, "string", quoteIfSet, func(d *decoder, v tree.Value, _ string) policy.Window {
		text := d.text(v, "a part of the day such as 02:00-05:00")
		w, err := policy.ParseWindow(text)
		if err != nil && text != "" {
			d.errorf(v.At, "%v", err)
		}
		return w
	})
}

// crashLoop returns the field for "on_crash_loop". The default is printed as a YAML comment, because an
// explicit value would override the app's type.
func crashLoop(a *App) field {
	f := oneOf(&a.OnCrashLoop, policy.CrashNextNode, policy.CrashStop, policy.CrashEndNode)
	f.print = func() string {
		switch {
		case a.CrashLoopGiven:
			return string(a.OnCrashLoop)
		case a.Type == policy.Permanent || a.Type == policy.Transient:
			return "# " + string(policy.CrashEndNode)
		}
		return "# " + string(a.OnCrashLoop)
	}
	f = f.before(func(*decoder, *tree.Value) { a.CrashLoopGiven = true })
	return f.orAuto(func(d *decoder) {
		a.CrashLoopGiven = false
		a.OnCrashLoop = newApp(a.Name, d.config.Rules).OnCrashLoop
	})
}
