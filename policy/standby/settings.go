package standby

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Has a change of an app's settings reached all machines? Packages generate keys and host names, so a difference alone proves
// nothing. What a node reports first is its baseline, and only a later change counts.

// SettingsGrace is the time in which an admin can take a change to all machines, before the check fails.
const SettingsGrace = 5 * time.Minute

// SettingsMax limits what one node reports about one app.
const SettingsMax = 1000

// Unreadable is the sum of a setting that a node can't read now. It is like any other sum. The sum of a missing setting is empty.
const Unreadable = "?"

// HasSettings reports whether the nodes compare the settings of such an app.
func (k Kind) HasSettings() bool { return k == Unit || k == Project }

// MayJoinData reports whether a new entry in the key data could bring a setting to the standbys. w may be nil.
func MayJoinData(w *What, setting string) bool {
	if strings.HasPrefix(setting, "image ") {
		return false
	}
	if w == nil {
		return true
	}
	file := w.Name // a project's services and variables come from its directory
	if _, rest, hasPath := strings.Cut(setting, " /"); hasPath {
		file = "/" + rest
	}
	return !slices.ContainsFunc(w.Data, func(dir string) bool { return strings.HasPrefix(file+"/", dir+"/") })
}

// Settings is the value of the key settings.APP. Its methods leave the maps of their receiver as they are.
type Settings struct {
	V     policy.VersionField    `json:"v"`
	App   policy.App             `json:"app"`
	Owner node.Name              `json:"owner,omitempty"` // the last one; only kept up while something differs
	Nodes map[node.Name]Reporter `json:"nodes,omitempty"`
	All   map[string]Setting     `json:"all,omitempty"` // the key is like Fingerprint.Name
	Extra policy.Extra           `json:"-"`
}

// Reporter says how a node has made its sums.
type Reporter struct {
	Source  string `json:"source"`  // stands for the machine, and the unit or project. A new one gets a new baseline
	Cookie  string `json:"cookie"`  // the fingerprint of the cookie that keys the sums
	Version string `json:"version"` // of regent. A node that has gone back to an older release no longer reports
}

// Setting is one file or other part, on all nodes.
type Setting struct {
	Sum       string               `json:"sum,omitempty"`
	Odd       map[node.Name]string `json:"odd,omitempty"`       // the nodes that have another sum
	Changes   map[node.Name]Change `json:"changes,omitempty"`   // since the nodes last agreed, or since the baseline
	Accepted  []node.Name          `json:"accepted,omitempty"`  // these nodes may differ from all others
	Own       bool                 `json:"own,omitempty"`       // the machines had their own versions before the changes
	Generated bool                 `json:"generated,omitempty"` // its package has written it, or the service during a start or a stop
}

// Change is the first change of a setting on one node.
type Change struct {
	Was string      `json:"was,omitempty"`
	At  policy.Time `json:"at"`
}

// Look is what one node finds on its machine.
type Look struct {
	Reporter
	Sums      map[string]string
	Generated map[string]bool
}

func (s Setting) sumOn(n node.Name) string {
	if sum, isOdd := s.Odd[n]; isOdd {
		return sum
	}
	return s.Sum
}

func (s Setting) differs(a, b node.Name) bool {
	x, y := s.sumOn(a), s.sumOn(b)
	return x != y && x != Unreadable && y != Unreadable
}

func (s Setting) accepts(a, b node.Name) bool {
	return slices.Contains(s.Accepted, a) || slices.Contains(s.Accepted, b)
}

func (s Setting) hasChanged(n node.Name) bool {
	_, has := s.Changes[n]
	return has
}

func (s Setting) isUndone(n node.Name) bool { return s.hasChanged(n) && s.Changes[n].Was == s.sumOn(n) }

func (s Setting) equal(o Setting) bool {
	return s.Sum == o.Sum && s.Own == o.Own && s.Generated == o.Generated &&
		maps.Equal(s.Odd, o.Odd) && maps.Equal(s.Changes, o.Changes) && slices.Equal(s.Accepted, o.Accepted)
}

// Equal reports whether two records say the same.
func (r Settings) Equal(o Settings) bool {
	return r.Owner == o.Owner && maps.Equal(r.Nodes, o.Nodes) && maps.EqualFunc(r.All, o.All, Setting.equal)
}

// WithLook notes what node n has found, and forgets the nodes that have left the app's list.
func (r Settings) WithLook(n node.Name, look Look, listed []node.Name, now policy.Time) Settings {
	last, known := r.Nodes[n]
	next := r
	next.Nodes = map[node.Name]Reporter{n: look.Reporter}
	next.All = map[string]Setting{}
	for _, other := range listed {
		if reporter, has := r.Nodes[other]; has && other != n {
			next.Nodes[other] = reporter
		}
	}
	nodes := next.nodes()
	changesCookie := anyPair(nodes, func(a, b node.Name) bool { return !next.canCompare(a, b) })
	names := append(r.names(), slices.Sorted(maps.Keys(look.Sums))...)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		was, sum := r.All[name].sumOn(n), look.Sums[name]
		s := r.All[name].with(n, sum, nodes)
		switch {
		case !known || last.Source != look.Source:
			delete(s.Changes, n)
			if !r.knows(name, sum) { // nobody has accepted this version
				s.Accepted = nil
			}
		case was == sum, was == Unreadable, sum == Unreadable, last.Cookie != look.Cookie:
		case look.Generated[name] && !s.isUndone(n):
			s.Generated = true
		default:
			s.noteChange(n, Change{was, now}, nodes)
		}
		if !changesCookie {
			s = s.settled(nodes)
		}
		if s.Sum != "" || len(s.Odd) > 0 {
			next.All[name] = s
		}
	}
	return next
}

// knows reports whether a node has this version of a setting.
func (r Settings) knows(name, sum string) bool {
	return slices.ContainsFunc(r.nodes(), func(n node.Name) bool { return r.All[name].sumOn(n) == sum })
}

func (r Settings) names() []string { return slices.Sorted(maps.Keys(r.All)) }

func (r Settings) nodes() []node.Name { return slices.Sorted(maps.Keys(r.Nodes)) }

// with returns a copy that has only these nodes, and a new sum for node n.
func (s Setting) with(n node.Name, sum string, nodes []node.Name) Setting {
	next := Setting{Own: s.Own, Generated: s.Generated, Odd: map[node.Name]string{}, Changes: map[node.Name]Change{}}
	for i, each := range nodes {
		its := s.sumOn(each)
		if each == n {
			its = sum
		}
		if i == 0 {
			next.Sum = its
		} else if its != next.Sum {
			next.Odd[each] = its
		}
		if s.hasChanged(each) {
			next.Changes[each] = s.Changes[each]
		}
		if slices.Contains(s.Accepted, each) {
			next.Accepted = append(next.Accepted, each)
		}
	}
	return next
}

func (s *Setting) noteChange(n node.Name, change Change, nodes []node.Name) {
	if first, has := s.Changes[n]; has && len(s.Accepted) == 0 {
		change = first // further edits must not put off the alarm
	}
	adopts := slices.ContainsFunc(nodes, func(o node.Name) bool { return o != n && !s.hasChanged(o) && s.sumOn(o) == s.sumOn(n) })
	s.Accepted = nil
	if adopts || change.Was == s.sumOn(n) { // the node has nothing new
		delete(s.Changes, n)
	} else {
		s.Changes[n] = change
	}
}

// settled ends a change that has reached all nodes.
func (s Setting) settled(nodes []node.Name) Setting {
	if !anyPair(nodes, s.differs) {
		return Setting{Sum: s.Sum, Odd: s.Odd}
	}
	if len(s.Changes) == 0 || len(s.Changes) == len(nodes) && (s.Own || s.isMadeOnEach(nodes)) {
		s.Changes = nil
		s.Own = true
	}
	return s
}

// isMadeOnEach reports whether each machine has made its own version, as the upgrade of a package does with a new key.
// On only two machines, two versions of an old file are more likely a mistake.
func (s Setting) isMadeOnEach(nodes []node.Name) bool {
	isNew := !slices.ContainsFunc(nodes, func(n node.Name) bool { return s.Changes[n].Was != "" })
	return (isNew || len(nodes) > 2) && !anyPair(nodes, func(a, b node.Name) bool { return !s.differs(a, b) })
}

func anyPair(nodes []node.Name, fits func(a, b node.Name) bool) bool {
	for i, a := range nodes {
		if slices.ContainsFunc(nodes[:i], func(b node.Name) bool { return fits(a, b) }) {
			return true
		}
	}
	return false
}

// WithOwner notes the owner for a standby that restarts while the owner is lost. If nothing differs, a move needs no write.
func (r Settings) WithOwner(n node.Name) Settings {
	if slices.ContainsFunc(r.names(), func(name string) bool { return len(r.All[name].Odd) > 0 }) {
		r.Owner = n
	}
	return r
}

// WithAccepted accepts all that differs between node n and the others, until it changes again.
func (r Settings) WithAccepted(n node.Name) Settings {
	nodes := r.nodes()
	r.All = maps.Clone(r.All)
	for _, name := range r.names() {
		s := r.All[name]
		differs := slices.ContainsFunc(nodes, func(o node.Name) bool { return r.canCompare(n, o) && s.differs(n, o) })
		if !differs || slices.Contains(s.Accepted, n) {
			continue
		}
		s.Accepted = slices.Sorted(slices.Values(append(slices.Clone(s.Accepted), n)))
		if !anyPair(nodes, func(a, b node.Name) bool { return s.differs(a, b) && !s.accepts(a, b) }) {
			s.Changes = nil
			s.Own = true
		}
		r.All[name] = s
	}
	return r
}

func (r Settings) canCompare(a, b node.Name) bool {
	x, hasA := r.Nodes[a]
	y, hasB := r.Nodes[b]
	return hasA && hasB && x.Cookie == y.Cookie
}

// Unlikeness is one setting that differs between a standby and the owner.
type Unlikeness struct {
	Name      string
	Accepted  bool
	ChangedOn []node.Name // empty: the difference belongs to the baseline, or is accepted
	Due       policy.Time // when that change fails the check
	Stale     bool        // a failover should prefer another standby
}

// Compare returns what differs between a standby and the owner, sorted by name. It is empty unless both have reported.
func (r Settings) Compare(standby, owner node.Name) (all []Unlikeness) {
	if standby == owner || !r.canCompare(standby, owner) {
		return nil
	}
	for _, name := range r.names() {
		if r.All[name].differs(standby, owner) {
			all = append(all, r.judge(name, standby, owner))
		}
	}
	return all
}

func (r Settings) judge(name string, standby, owner node.Name) Unlikeness {
	s, u := r.All[name], Unlikeness{Name: name}
	if s.accepts(standby, owner) {
		u.Accepted = true
		return u
	}
	hasReachedBoth := s.Own && s.hasChanged(standby) && s.hasChanged(owner)
	for _, n := range []node.Name{owner, standby} {
		if s.hasChanged(n) && !hasReachedBoth {
			u.ChangedOn = append(u.ChangedOn, n)
			u.Due = max(u.Due, s.Changes[n].At.Add(SettingsGrace))
			u.Stale = true
		}
	}
	// A host name differs on all machines. If another standby has the owner's version, this one is more likely forgotten.
	for _, other := range r.nodes() {
		if other != owner && !s.Generated && s.sumOn(owner) != "" && s.sumOn(other) == s.sumOn(owner) {
			u.Stale = true
		}
	}
	return u
}
