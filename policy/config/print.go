package config

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// SpecsYAML returns the part on which the nodes of a cluster agree, as a configuration.
func SpecsYAML(voters []node.Name, specs []policy.Spec) string {
	var y yamlPrinter
	if len(specs) > 0 {
		y.line(0, "rules", string(specs[0].Rules))
	}
	if len(voters) > 0 {
		y.line(0, "servers", yamlList(voters))
	}
	y.distributed(specs)
	y.block(0, "apps", len(specs), func(i int) {
		y.line(1, string(specs[i].App), "")
		y.agreed(&specs[i])
		if slices.ContainsFunc(specs[i].StartPhases, func(p policy.Phase) bool { return p.Of != "" }) {
			y.WriteString("    # and start phases of its included applications\n")
		}
	})
	return y.String()
}

// ToJSON converts the output of YAML or SpecsYAML.
func ToJSON(yaml string) (json.RawMessage, error) {
	v, err := parseYAML("configuration", []byte(yaml))
	return v.appendJSON(nil), err
}

type yamlPrinter struct{ strings.Builder }

func (y *yamlPrinter) line(indent int, key, val string) {
	if val != "" {
		val = " " + val
	}
	fmt.Fprintf(y, "%s%s:%s\n", strings.Repeat("  ", indent), scalar(key), val)
}

// text prints a key with a string. If the string is empty, it prints nothing.
func (y *yamlPrinter) text(indent int, key, s string) {
	if s != "" {
		y.line(indent, key, scalar(s))
	}
}

// block prints a key with n entries. If n is 0, it prints nothing.
func (y *yamlPrinter) block(indent int, key string, n int, item func(i int)) {
	if n == 0 {
		return
	}
	y.line(indent, key, "")
	for i := range n {
		item(i)
	}
}

// byMode prints a duration. Its default is different for an embedded and an external NATS.
func (y *yamlPrinter) byMode(key string, d, embedded, external time.Duration) {
	if d > 0 {
		y.line(0, key, d.String())
		return
	}
	fmt.Fprintf(y, "# %s: %v, or %v with an external NATS\n", key, embedded, external)
}

func (y *yamlPrinter) servers(c *Config) {
	if len(c.Servers) > 0 {
		y.line(0, "servers", yamlList(c.Servers))
		return
	}
	if names, _ := c.defaultVoters(""); len(c.Specs) > 0 {
		fmt.Fprintf(y, "# servers: %s, or none with an external NATS\n", yamlList(names))
	}
}

func (y *yamlPrinter) sync(c *Config) {
	y.line(0, "sync", "")
	y.line(1, "mandatory", yamlList(c.Sync.Mandatory))
	y.line(1, "optional", yamlList(c.Sync.Optional))
	if c.Sync.Defined {
		y.line(1, "timeout", c.Sync.Timeout.String())
	}
}

func (y *yamlPrinter) distributed(specs []policy.Spec) {
	y.block(0, "distributed", len(specs), func(i int) {
		s := &specs[i]
		var groups []string
		for _, g := range s.Groups {
			if len(g) == 1 {
				groups = append(groups, scalar(string(g[0])))
				continue
			}
			groups = append(groups, yamlList(g))
		}
		fmt.Fprintf(y, "  - {app: %s, timeout: %s, nodes: [%s]}\n", scalar(string(s.App)), s.Timeout, strings.Join(groups, ", "))
	})
}

func (y *yamlPrinter) address(a Address) {
	y.line(1, string(a.Node), "")
	y.text(2, "client", a.Client)
	y.text(2, "cluster", a.Cluster)
}

func (y *yamlPrinter) cookie(f Foreign) {
	y.line(1, string(f.Node), "")
	y.line(2, "file", scalar(f.File))
	y.line(2, "server", scalar(f.Server))
	y.text(2, "cluster", f.Cluster)
}

func yamlPhases(phases []policy.Phase) string {
	var parts []string
	for _, p := range phases {
		if p.Of != "" {
			continue // printed with the included app
		}
		text := scalar(p.Name)
		if p.Args != "" {
			text = "{" + text + ": " + p.Args + "}"
		}
		parts = append(parts, text)
	}
	return "[" + strings.Join(parts, ", ") + "]"
}

func yamlList[T ~string](list []T) string {
	parts := make([]string, len(list))
	for i, s := range list {
		parts[i] = scalar(string(s))
	}
	return "[" + strings.Join(parts, ", ") + "]"
}

// scalar returns s without quotes if YAML can only read it as a string. Otherwise it returns s in
// JSON quotes.
func scalar(s string) string {
	plain := s != "" && (s[0] >= 'a' && s[0] <= 'z' || s[0] >= 'A' && s[0] <= 'Z' || s[0] == '/') &&
		!strings.ContainsFunc(s, func(r rune) bool {
			return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune("_-@./", r)
		})
	switch strings.ToLower(s) {
	case "true", "false", "null", "yes", "no", "on", "off", "y", "n", "infinity":
		plain = false
	}
	if plain {
		return s
	}
	return string(appendString(nil, s))
}
