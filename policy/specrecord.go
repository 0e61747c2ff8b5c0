package policy

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy/node"
)

// SpecRecord is the value of the key config: the specification that all nodes of the cluster use.
type SpecRecord struct {
	V       VersionField `json:"v"`
	Node    node.Name    `json:"node"` // the node that wrote the record, and its session
	Session Session      `json:"session"`
	Digest  string       `json:"digest"`            // hash of the cluster's name, Voters and Specs; nodes compare their files with it
	Applied bool         `json:"applied,omitempty"` // set by regent config apply; stays in force until the next one, even if all nodes restart
	Voters  []node.Name  `json:"voters"`            // of the first boot, sorted; older versions compare them; see package voters for the current ones
	Servers []node.Name  `json:"servers,omitempty"` // on an external NATS: the key servers of the first boot; not in the digest
	Specs   []Spec       `json:"apps"`              // from the configuration files, sorted by app
	Loaded  []Spec       `json:"loaded,omitempty"`  // added at run time (OTP: application:load/2), sorted by app; they override Specs
	Before  []string     `json:"before,omitempty"`  // earlier digests of the cluster, the latest last
	Serial  int64        `json:"serial,omitempty"`  // grows with each change; unlike a revision, it survives the loss of the bucket
	Extra   Extra        `json:"-"`
}

// Digest returns a hash of everything that nodes must agree on: the cluster's name, its voters and
// all specs. specs must be sorted by app.
func Digest(cluster string, voters []node.Name, specs []Spec) string {
	var b strings.Builder
	fmt.Fprintf(&b, "cluster %s\nvoters %v\n", cluster, slices.Compact(slices.Sorted(slices.Values(voters))))
	for i := range specs {
		b.WriteString(specs[i].Canonical() + "\n")
	}
	sum := sha256.Sum256([]byte(b.String()))
	return hex.EncodeToString(sum[:16])
}

// FirstServers returns the nodes that the key servers has given to the jobs at the first boot.
func (r *SpecRecord) FirstServers() []node.Name { return slices.Concat(r.Voters, r.Servers) }

// WithVoters returns the record with other voters, and the digest for them.
func (r *SpecRecord) WithVoters(cluster string, voters []node.Name) SpecRecord {
	next := *r
	if !slices.Equal(r.Voters, voters) {
		next.Voters, next.Digest = voters, Digest(cluster, voters, r.Specs)
	}
	return next
}

// Same reports whether r and o agree on everything that must be the same on all nodes. It does not
// rely on the digest alone: another version of regent may compute another one.
func (r *SpecRecord) Same(o *SpecRecord) bool {
	return r.Digest == o.Digest || slices.Equal(r.Voters, o.Voters) && SameSpecs(r.Specs, o.Specs)
}

// DamagedCopyOf reports whether r has the digest of record o but a different content. A wrong digest
// alone proves no damage: another version of regent may have computed it.
func (r *SpecRecord) DamagedCopyOf(o *SpecRecord, cluster string) bool {
	actual := Digest(cluster, r.Voters, r.Specs)
	if r.Digest == actual || r.Digest != Digest(cluster, o.Voters, o.Specs) {
		return false
	}
	var stored []Spec // the stored form rounds timeouts and fills in defaults
	text, err := json.Marshal(o.Specs)
	return err == nil && json.Unmarshal(text, &stored) == nil && actual != Digest(cluster, o.Voters, stored)
}

// Supersedes reports whether r is a later specification of the same cluster than o. The result is false
// if o comes from configuration files that r's cluster never used, because o then belongs to a new
// cluster.
func (r *SpecRecord) Supersedes(o *SpecRecord) bool {
	switch {
	case !slices.Equal(r.Voters, o.Voters), !o.Applied && o.Digest != r.Digest && !slices.Contains(r.Before, o.Digest):
		return false
	case r.Applied != o.Applied:
		return r.Applied
	}
	return r.Serial > o.Serial
}

// NextSerial returns the serial of the record that replaces r. It does not overflow.
func (r *SpecRecord) NextSerial() int64 { return max(r.Serial, r.Serial+1) }

// SameSpecs reports whether two lists of specs are the same. Both must be sorted by app.
func SameSpecs(a, b []Spec) bool {
	return slices.EqualFunc(a, b, func(a, b Spec) bool { return a.Canonical() == b.Canonical() })
}

// beforeMax is the largest length of SpecRecord.Before.
const beforeMax = 50

// Follow notes in r.Before that r replaces a record with this digest.
func (r *SpecRecord) Follow(digest string) {
	r.Before = slices.DeleteFunc(slices.Clone(r.Before), func(d string) bool { return d == digest || d == r.Digest })
	if digest != r.Digest {
		r.Before = append(r.Before, digest)
	}
	r.Before = r.Before[max(0, len(r.Before)-beforeMax):]
}

// Next prepares s to replace the record's specification of the same app. It keeps the old Changes, and
// adds one if the two differ. It also keeps the fields that only a newer version knows.
func (r *SpecRecord) Next(s Spec) Spec {
	if old := r.Spec(s.App); old != nil {
		s.Changes, s.Extra = old.Changes, cmp.Or(s.Extra, old.Extra)
		if s.Canonical() != old.Canonical() {
			s.Changes++
		}
	}
	return s
}

// Limits for the specs in one record, in bytes of JSON. The store accepts records of up to 512 KiB,
// including everything else in the record.
const (
	specsMax  = 500 << 10
	loadedMax = 128 << 10 // the part of specsMax for specs added at run time
)

// TooLarge says why the record's specs are too large, or returns "". The limit for specs added at
// run time applies only if loading is set.
func (r *SpecRecord) TooLarge(loading bool) string {
	specs, loaded := specsSize(r.Specs), specsSize(r.Loaded)
	switch {
	case loading && loaded > loadedMax:
		return fmt.Sprintf("%d apps loaded at run time need %d bytes, and there is room for %d; put them into the configuration, then run: regent apply FILE",
			len(r.Loaded), loaded, loadedMax)
	case specs+loaded > specsMax:
		return fmt.Sprintf("%d apps with their lists of nodes need %d bytes, and there is room for %d", len(r.Specs)+len(r.Loaded), specs+loaded, specsMax)
	}
	return ""
}

func specsSize(specs []Spec) int {
	text, _ := json.Marshal(specs) // names and numbers can always be encoded
	return len(text)
}

// Effective lists the specs in force, sorted by app: Specs, overridden by Loaded.
func (r *SpecRecord) Effective() []Spec {
	out := slices.Clone(r.Specs)
	for _, s := range r.Loaded {
		out = PutSpec(out, s)
	}
	return out
}

// Spec returns the spec in force for an app, or nil if the app is not distributed.
func (r *SpecRecord) Spec(a App) *Spec {
	return cmp.Or(FindSpec(r.Loaded, a), FindSpec(r.Specs, a))
}

// FindSpec returns the spec of an app from a list sorted by app, or nil.
func FindSpec(list []Spec, a App) *Spec {
	if i, found := findSpec(list, a); found {
		return &list[i]
	}
	return nil
}

// PutSpec replaces or inserts s in a list sorted by app.
func PutSpec(list []Spec, s Spec) []Spec {
	i, found := findSpec(list, s.App)
	if found {
		list[i] = s
		return list
	}
	return slices.Insert(list, i, s)
}

func findSpec(list []Spec, a App) (int, bool) {
	return slices.BinarySearchFunc(list, a, func(s Spec, a App) int { return cmp.Compare(s.App, a) })
}

// SortSpecs returns the specs sorted by app. Two specs of one app are an error.
func SortSpecs(specs []Spec) ([]Spec, error) {
	specs = slices.SortedFunc(slices.Values(specs), func(a, b Spec) int { return cmp.Compare(a.App, b.App) })
	for i := 1; i < len(specs); i++ {
		if specs[i].App == specs[i-1].App {
			return nil, fmt.Errorf("%w: %s is listed twice", ErrSpec, specs[i].App)
		}
	}
	return specs, nil
}
