package config

// This file warns about values that regent reads in another way than their author may expect.

import (
	"slices"
	"strings"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy/config/tree"
	"github.com/regent/regent/policy/node"
)

const noShellHint = `there is no shell: write each argument by itself, or ["/bin/sh", "-c", "..."]`

// shellSyntax matches ${NAME}, and $NAME or ~ as a part of a path.
var shellSyntax = lazy.Compile(`\$\{|(^|[:/])\$[A-Z_]+([:/]|$)|(^|:)~(\w*/|$)`)

// warnAboutExpansion does not quote the value, which may be a secret.
func warnAboutExpansion(d *decoder, v *tree.Value) {
	if shellSyntax.MatchString(v.Text) {
		d.warnf(v.At, "regent expands nothing: ${NAME}, $NAME and ~ stay as they are").Hint = "write the value in full"
	}
}

// warnAboutUser finds Docker's form USER:GROUP.
func warnAboutUser(d *decoder, v *tree.Value) {
	warnAboutExpansion(d, v)
	if strings.Contains(v.Text, ":") && !shellSyntax.MatchString(v.Text) {
		d.warnf(v.At, "no user has a colon in its name").Hint = "give the group in the key group"
	}
}

// asText makes true and false texts, as they are written.
func asText(v tree.Value) tree.Value {
	if v.Kind == tree.Bool {
		v.Kind, v.Text = tree.String, v.Raw
	}
	return v
}

func (d *decoder) warnAboutNumber(_ string, v tree.Value) {
	if v.Older != "" {
		w := d.warnf(v.At, "in YAML 1.2 this is %s", words("a decimal number, not an octal one", "a string, not a number")(v.Kind == tree.Int))
		w.Hint = "write a number with digits only and no leading zero, or a text in quotes"
	}
}

// number prepares a value that must be a number. There 1_000 can mean only 1000.
func (d *decoder) number(v tree.Value) tree.Value {
	if v.Older != "" && v.Kind == tree.String {
		v.Kind, v.Text = tree.Int, v.Older
	} else {
		d.warnAboutNumber("", v)
	}
	return v
}

// arguments returns the JSON for "args" or for a start phase.
func (d *decoder) arguments(v tree.Value, what string) string {
	d.findStrays(what, tree.Pair{Value: v})
	v.Walk(d.warnAboutNumber)
	v.Walk(func(_ string, list tree.Value) {
		if list.Printable() != "" {
			d.warnf(list.At, "the app gets this list as a string, because its numbers are codes of characters").Hint = "for numbers write a tuple, such as {60, 120}; for a string use quotes"
		}
	})
	return v.JSON()
}

// checkHosts finds entries of "hosts" that no node uses.
func (d *decoder) checkHosts(c *Config) {
	used := union(convert(c.Nodes(), node.Name.Host))
	for _, host := range sortedKeys(c.Hosts) {
		at := d.entryAt[entryID{"hosts", host}]
		c.at.hosts = put(c.at.hosts, host, at)
		_, isUsed := slices.BinarySearch(used, host)
		if !isUsed && len(c.Specs)+len(c.Servers) > 0 && len(d.warnings) <= maxReports {
			w := d.warnf(at, "no node has the host %s", host)
			w.Hint = "a key of hosts is the part of a node name after the @"
			if i := slices.IndexFunc(used, func(h string) bool { return strings.EqualFold(h, host) }); i >= 0 {
				w.Hint = "capitals matter: did you mean " + used[i] + "?"
			}
		}
	}
}
