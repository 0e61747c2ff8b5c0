package kv

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// storedApp is the JSON form of an AppRecord, with the owner's fields at the top level. The most useful
// fields come first, because tools truncate long values. These fields hide the embedded AppRecord's
// fields of the same name.
type storedApp struct {
	Owner   node.Name       `json:"owner"`
	Epoch   policy.Epoch    `json:"epoch"`
	Session policy.Session  `json:"session"`
	Phase   policy.AppPhase `json:"phase"`
	Want    policy.Want     `json:"want"`
	Next    *policy.Slot    `json:"next"`
	Since   policy.Time     `json:"since"`
	App     policy.App      `json:"app"`
	V       int             `json:"v"`
	Nonce   policy.Nonce    `json:"nonce"`
	SRev    policy.Revision `json:"srev"`
	Command bool            `json:"command,omitempty"`
	policy.AppRecord
}

func flatten(r policy.AppRecord) storedApp {
	r.Error = strings.ToValidUTF8(r.Error, "\ufffd")
	o := r.Owner
	s := storedApp{
		Owner: o.Node, Epoch: o.Epoch, Session: o.Session, Nonce: o.Nonce, SRev: o.SRev, Command: o.Command,
		Phase: r.Phase, Want: r.Want, Since: r.Since, App: r.App, AppRecord: r, V: policy.RecordVersion,
	}
	if r.IsBlocked() {
		s.V = blockVersion
	}
	if r.Next != (policy.Slot{}) {
		s.Next = &r.Next
	}
	return s
}

func unflatten(s storedApp) *policy.AppRecord {
	r := s.AppRecord
	r.Owner = policy.Slot{Node: s.Owner, Epoch: s.Epoch, Session: s.Session, Nonce: s.Nonce, SRev: s.SRev, Command: s.Command}
	r.Phase, r.Want, r.Since, r.App = s.Phase, s.Want, s.Since, s.App
	if s.Next != nil {
		r.Next = *s.Next
	}
	return &r
}

func encode(rec policy.Record) ([]byte, error) {
	switch {
	case rec.Node != nil && rec.App == nil && rec.Key == policy.NodeKey(rec.Node.Node):
		return policy.EncodeObject(rec.Node, rec.Node.Extra)
	case rec.App != nil && rec.Node == nil && rec.Key == policy.AppKey(rec.App.App):
		r := flatten(*rec.App)
		return policy.EncodeObject(r, r.Extra)
	case rec.Permit != nil && rec.Key == policy.PermitKey(rec.Permit.App):
		r := *rec.Permit
		if r.Nodes == nil {
			r.Nodes = map[node.Name]bool{} // {} and not null
		}
		return policy.EncodeObject(r, r.Extra)
	case rec.Order != nil && rec.Key == rec.Order.Key():
		return policy.EncodeObject(rec.Order, rec.Order.Extra)
	case rec.Config != nil && rec.Key == policy.ConfigKey():
		r := *rec.Config
		r.Voters = append([]node.Name{}, r.Voters...) // [] and not null
		r.Specs = append([]policy.Spec{}, r.Specs...)
		if v := specVersion(&r); v != policy.RecordVersion {
			return policy.EncodeObject(versionedSpec{v, r}, r.Extra)
		}
		return policy.EncodeObject(r, r.Extra)
	}
	return nil, fmt.Errorf("%w: %s", ErrNoRecord, rec.Key)
}

// groupVersion is the v of a specification that keeps apps together. It stops older nodes, which would
// split the group. blockVersion keeps them from claiming an app that a failed cleanup blocks.
// jobVersion keeps them from running a job as an ordinary app.
const groupVersion, blockVersion, jobVersion = 2, 2, 3

func isBlockedApp(value []byte) bool {
	var s storedApp
	return json.Unmarshal(value, &s) == nil && s.V == blockVersion && unflatten(s).IsBlocked()
}

// versionedSpec is a SpecRecord whose field v can be set.
type versionedSpec struct {
	V int `json:"v"`
	policy.SpecRecord
}

func specVersion(r *policy.SpecRecord) int {
	isJob := func(s policy.Spec) bool { return s.Schedule.IsSet() }
	switch {
	case slices.ContainsFunc(r.Specs, isJob), slices.ContainsFunc(r.Loaded, isJob):
		return jobVersion
	case slices.ContainsFunc(r.Specs, func(s policy.Spec) bool { return len(s.Together) > 0 }):
		return groupVersion
	}
	return policy.RecordVersion
}

func isKnownSpec(value []byte) bool {
	var r versionedSpec
	return json.Unmarshal(value, &r) == nil && r.V == specVersion(&r.SpecRecord)
}

// decode reads the stored value of key. It never fails: an unreadable value is a damaged record.
func decode(key policy.Key, rev policy.Revision, value []byte) policy.Record {
	rec := policy.Record{Key: key, Rev: rev}
	err := checkVersion(value)
	if errors.Is(err, ErrNewer) && (key == policy.ConfigKey() && isKnownSpec(value) || key.Kind == policy.KeyApp && isBlockedApp(value)) {
		err = nil
	}
	switch {
	case err != nil:
	case key.Kind == policy.KeyNode:
		rec.Node, err = decodeSession(key, value)
	case key.Kind == policy.KeyApp:
		rec.App, err = decodeApp(key, value)
	case key.Kind == policy.KeyPermit:
		rec.Permit, err = decodePermit(key, value)
	case key.Kind.HoldsOrder():
		rec.Order, err = decodeOrder(key, value)
	default:
		rec.Config, err = decodeSpec(value)
	}
	switch {
	case errors.Is(err, ErrNewer):
		return policy.Record{Key: key, Rev: rev, Newer: true}
	case err != nil:
		return policy.Record{Key: key, Rev: rev, Damaged: err.Error()}
	}
	return rec
}

// decodeKnown decodes a record, unless a newer version has written it.
func decodeKnown[R any](value []byte, into *R) error {
	if err := checkVersion(value); err != nil {
		return err
	}
	return json.Unmarshal(value, into)
}

// checkVersion must run before the value is decoded, because a newer version may have changed the
// type of any other field.
func checkVersion(value []byte) error {
	var head struct {
		V int `json:"v"`
	}
	switch err := json.Unmarshal(value, &head); {
	case err != nil:
		return fmt.Errorf("not a record: %w", err)
	case head.V < 1:
		return errors.New("not a record: no version")
	case head.V > policy.RecordVersion:
		return ErrNewer
	}
	return nil
}

func decodeSession(key policy.Key, value []byte) (r *policy.SessionRecord, err error) {
	r = &policy.SessionRecord{}
	switch r.Extra, err = policy.DecodeObject(value, r); {
	case err != nil:
		return nil, fmt.Errorf("not a session record: %w", err)
	case policy.NodeKey(r.Node) != key:
		return nil, fmt.Errorf("session record of %q under the key of %q", r.Node, key.Name)
	case r.State == "":
		return nil, errors.New("a session without a state")
	case time.Duration(r.TTL) > policy.TTLMax:
		return nil, fmt.Errorf("a lease of %v is impossible", time.Duration(r.TTL))
	}
	return r, nil
}

func decodeApp(key policy.Key, value []byte) (r *policy.AppRecord, err error) {
	var stored storedApp
	stored.Extra, err = policy.DecodeObject(value, &stored)
	switch r = unflatten(stored); {
	case err != nil:
		return nil, fmt.Errorf("not an ownership record: %w", err)
	case policy.AppKey(r.App) != key:
		return nil, fmt.Errorf("ownership record of %q under the key of %q", r.App, key.Name)
	case r.Want == "":
		return nil, errors.New("the record does not say whether the app should run")
	case highestEpoch(r) > policy.EpochMax || r.Owner.Epoch.Impossible(max(r.High, 1)):
		return nil, fmt.Errorf("epoch %d is impossibly high", highestEpoch(r))
	}
	for _, slot := range []policy.Slot{r.Owner, r.Next} {
		if err := checkNames(slot.Node); err != nil && !slot.Empty() {
			return nil, err
		}
	}
	knownWant := r.Want == policy.WantRun || r.Want == policy.WantStopped
	knownFirst := r.First == policy.FirstNone || r.First == policy.FirstWait || r.First == policy.FirstGo
	if !knownWant || !knownFirst {
		return nil, ErrNewer // unknown values can't be ignored here, because they decide who may run the app
	}
	if err := checkNames(r.Stranded.Node); err != nil && r.Stranded.Node != "" {
		return nil, err
	}
	for _, place := range r.Unfiled {
		if err := checkNames(place.Node); err != nil {
			return nil, err
		}
	}
	r.Stranded.Dirs = slices.Concat(r.Stranded.Dirs)
	r.Unfiled = slices.Concat(r.Unfiled)
	r.Escaped.Guests = slices.Concat(r.Escaped.Guests)
	r.Ended, r.Failbacks = slices.Concat(r.Ended), slices.Concat(r.Failbacks) // nil if empty
	return r, nil
}

func decodePermit(key policy.Key, value []byte) (r *policy.PermitRecord, err error) {
	r = &policy.PermitRecord{}
	switch r.Extra, err = policy.DecodeObject(value, r); {
	case err != nil:
		return nil, fmt.Errorf("not a record of permissions: %w", err)
	case policy.PermitKey(r.App) != key:
		return nil, fmt.Errorf("permissions of %q under the key of %q", r.App, key.Name)
	case len(r.Nodes) == 0:
		r.Nodes = nil
	}
	return r, checkNames(slices.Sorted(maps.Keys(r.Nodes))...)
}

// orderMax limits the bytes of an order, because every status repeats it.
const orderMax = 2 << 10

func decodeOrder(key policy.Key, value []byte) (o *policy.Order, err error) {
	o = &policy.Order{}
	switch o.Extra, err = policy.DecodeObject(value, o); {
	case err != nil:
		return nil, fmt.Errorf("not an order: %w", err)
	case len(value) > orderMax:
		return nil, fmt.Errorf("an order can't have %d bytes", len(value))
	case o.Serial <= 0:
		return nil, fmt.Errorf("the serial %d of an order is impossible", o.Serial)
	case o.Key().Kind == "" && o.Verb != "":
		return nil, ErrNewer
	case o.Key() != key:
		return nil, fmt.Errorf("order %q about %q under the key %s", o.Verb, o.Name, key)
	}
	if _, err := policy.ParseRestartType(string(o.Type)); err != nil {
		o.Type = ""
	}
	return o, nil
}

func decodeSpec(value []byte) (*policy.SpecRecord, error) {
	r := &policy.SpecRecord{}
	var badJSON, badSpecs, badLoaded error
	r.Extra, badJSON = policy.DecodeObject(value, r)
	r.Specs, badSpecs = policy.SortSpecs(r.Specs)
	r.Loaded, badLoaded = policy.SortSpecs(r.Loaded)
	r.Voters = slices.Sorted(slices.Values(r.Voters))
	if err := cmp.Or(badJSON, badSpecs, badLoaded); err != nil {
		return nil, fmt.Errorf("not a specification: %w", err)
	}
	return r, cmp.Or(checkNames(r.FirstServers()...), checkNames(r.Node))
}

func checkNames(names ...node.Name) error {
	for _, n := range names {
		if _, err := node.Parse(string(n)); err != nil {
			return fmt.Errorf("%q is not a node name", n)
		}
	}
	return nil
}

// keyOf is the inverse of policy.Key.String. ok is false for other keys, such as "identity".
func keyOf(s string) (key policy.Key, ok bool) {
	kind, token, _ := strings.Cut(s, ".")
	name, err := node.Untoken(token)
	key = policy.Key{Kind: policy.KeyKind(kind), Name: name}
	switch key.Kind {
	case policy.KeyApp, policy.KeyPermit, policy.KeyRun, policy.KeyHalt, policy.KeyPause:
		_, badName := policy.ParseApp(name)
		return key, err == nil && badName == nil || s == string(policy.KeyPause)
	case policy.KeyNode, policy.KeyDrain, policy.KeyForget:
		return key, err == nil && checkNames(node.Name(name)) == nil
	}
	return key, s == policy.ConfigKey().String()
}
