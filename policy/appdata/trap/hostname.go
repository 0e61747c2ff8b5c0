package trap

// Which directories have the name of their host? Files don't count: those with that name are logs, locks and mails.

import (
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/regent/regent/internal/lazy"
)

// containerHost is the host name that Docker and podman make up for each new container.
var containerHost = lazy.Compile(`^[0-9a-f]{12}$`)

// erlangNode is the first half of a name such as rabbit@a. Mnesia puts its own name before it.
var erlangNode = lazy.Compile(`^(?:Mnesia\.)?([A-Za-z][\w-]*)@([\w.-]+)$`)

// MayNameHost reports whether a directory with this name belongs in App.Dirs.
func MayNameHost(name, host string) bool {
	return isNodeOf(name, host) || hasWord(name, host)
}

// NeedsProof reports whether a name may as well be a mailbox or a snapshot, such as info@a or home@202501311200.
// Such a directory belongs in App.Dirs only if it has one of NodeFiles.
func NeedsProof(name string) bool { return strings.Contains(name, "@") }

// NodeFiles returns names that only the directory of an Erlang node has.
func NodeFiles() []string { return []string{Schema, "msg_stores"} }

func isNodeOf(name, host string) bool {
	found := erlangNode.FindStringSubmatch(name)
	if found == nil {
		return false
	}
	return strings.EqualFold(short(found[2]), short(host)) || containerHost.MatchString(found[2])
}

func short(host string) string {
	first, _, _ := strings.Cut(host, ".")
	return first
}

// hasWord is false for hosts such as a, db and web, because many directories have such names by chance.
func hasWord(name, host string) bool {
	host = short(host)
	if len(host) < 4 || !strings.ContainsAny(host, "0123456789") || !strings.Contains(name, host) {
		return false
	}
	return regexp.MustCompile(`(^|[._-])` + regexp.QuoteMeta(host) + `($|[._-])`).MatchString(name)
}

// Schema is the file in which Mnesia names the nodes of its tables.
const Schema = "schema.DAT"

// atom matches the name of a node in Erlang's external format, where a byte with the length comes before it.
var atom = lazy.Compile(`[A-Za-z][\w-]*@[\w.-]+`)

// nodesIn returns the names of the nodes in a Schema.
func nodesIn(schema []byte) (names []string) {
	for _, at := range atom.FindAllIndex(schema, -1) {
		for begin := max(at[0], 1); begin < at[1]; begin++ { // the bytes around the name may look like letters too
			if end := begin + int(schema[begin-1]); end <= at[1] && erlangNode.Match(schema[begin:end]) {
				names = append(names, string(schema[begin:end]))
			}
		}
	}
	all := slices.Compact(slices.Sorted(slices.Values(names)))
	return slices.DeleteFunc(names, func(name string) bool { // a table may be named after its node, as in tracked_on_node_rabbit@a
		return slices.ContainsFunc(all, func(node string) bool { return node != name && strings.HasSuffix(name, node) })
	})
}

// dirOfHost returns a directory that another machine would not use. That is sure only if it belongs to an Erlang node, whose
// name is the second result. A directory that is named after the machine alone may belong to a backup server, which has
// one for each of its clients.
func (a App) dirOfHost() (dir, node string) {
	for _, each := range slices.Sorted(slices.Values(a.Dirs)) {
		name := strings.TrimPrefix(path.Base(each), "Mnesia.")
		if a.changesWithHost(name) {
			return each, name
		}
		if dir == "" && !isNodeOf(name, a.Host) {
			dir = each
		}
	}
	for _, each := range slices.Sorted(maps.Keys(a.Mnesia)) {
		for _, name := range nodesIn(a.Mnesia[each]) {
			if a.changesWithHost(name) {
				return each, name
			}
		}
	}
	return dir, ""
}

// changesWithHost reports whether the app has taken the name of its node from this machine, and would do that on another.
func (a App) changesWithHost(name string) bool {
	if !isNodeOf(name, a.Host) {
		return false
	}
	found := erlangNode.FindStringSubmatch(name)
	return !a.Settings.fixesNode(found[1]) && !a.Settings.fixesHost(found[2])
}

// SettingsOfRelease returns the patterns of the files in which a release of Erlang or Elixir names its node.
// Such a release is started by a script in its directory bin.
func SettingsOfRelease(args []string) (patterns []string) {
	for _, arg := range args {
		if bin := path.Dir(arg); path.IsAbs(bin) && path.Base(bin) == "bin" {
			versions := path.Join(path.Dir(bin), "releases", "*")
			patterns = append(patterns, path.Join(versions, "vm.args*"), path.Join(versions, "env.sh"))
		}
	}
	return patterns
}

// fixesNode reports whether the settings spell a node's name out, as in rabbit@localhost. rabbit@$HOSTNAME does not count.
func (s Settings) fixesNode(name string) bool {
	return s.matches(`(^|[\s=:"'])` + regexp.QuoteMeta(name) + `@[\w.-]+($|[\s"',}\]])`)
}

// fixesHost reports whether a container always gets this host name.
func (s Settings) fixesHost(host string) bool {
	return s.matches(`(?i)hostname["']?[\s=:]+["']?` + regexp.QuoteMeta(short(host)) + `($|[\s"'.,}])`)
}
