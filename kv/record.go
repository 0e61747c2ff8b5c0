package kv

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// recordVersion is the version that this code writes, and the highest that it may act on. A new
// field needs a new version only if older nodes must not act on the record without it.
const recordVersion = 1

// nodeJSON is the stored form of a SessionRecord. Tools that list values cut them after about
// thirty characters, so the fields that people look for come first.
type nodeJSON struct {
	Name    node.Name           `json:"name"`
	Session policy.Session      `json:"session"`
	State   policy.SessionState `json:"state"`
	Since   stamp               `json:"since"`
	V       int                 `json:"v"`
	Seq     uint64              `json:"seq"`
	TTL     duration            `json:"ttl"`
	Agent   policy.Nonce        `json:"agent"`
	PID     int                 `json:"pid"`
	Start   uint64              `json:"start_time"`
	UID     int                 `json:"uid"`
	Groups  string              `json:"groups"`
	Host    policy.Host         `json:"host"`
	Local   string              `json:"local,omitempty"`
}

// appJSON is the stored form of an AppRecord. The fields owner, epoch, session, nonce, srev and
// command are the owner's slot.
type appJSON struct {
	Owner   node.Name       `json:"owner"`
	Epoch   policy.Epoch    `json:"epoch"`
	Session policy.Session  `json:"session"`
	Phase   policy.AppPhase `json:"phase"`
	Want    policy.Want     `json:"want"`
	Next    *policy.Slot    `json:"next"` // null: empty
	Since   stamp           `json:"since"`
	App     policy.App      `json:"app"`
	V       int             `json:"v"`

	Nonce   policy.Nonce    `json:"nonce"`
	SRev    policy.Revision `json:"srev"`
	Command bool            `json:"command,omitempty"`
	High    policy.Epoch    `json:"high"`
	First   policy.First    `json:"first"`
	From    node.Name       `json:"from"`
	Pinned  bool            `json:"pinned"`
	Spec    string          `json:"spec,omitempty"`
	Ended   []endedJSON     `json:"ended,omitempty"`

	StartType policy.StartKind `json:"start_type"`
	StartFrom node.Name        `json:"start_from"`
	Error     string           `json:"error"`
}

type endedJSON struct {
	Node   node.Name `json:"node"`
	At     stamp     `json:"at"`
	Failed bool      `json:"failed,omitempty"`
}

// stamp is a time in Unix milliseconds, stored as RFC 3339 in UTC. It is only for people, so an
// unreadable stamp becomes 0 and does not damage the record.
type stamp int64

const stampLayout = "2006-01-02T15:04:05.000Z"

func (s stamp) MarshalJSON() ([]byte, error) {
	return []byte(`"` + time.UnixMilli(int64(s)).UTC().Format(stampLayout) + `"`), nil
}

func (s *stamp) UnmarshalJSON(b []byte) error {
	*s = 0
	var text string
	if json.Unmarshal(b, &text) != nil {
		return nil
	}
	t, err := time.Parse(time.RFC3339, text)
	if year := t.UTC().Year(); err == nil && 0 <= year && year <= 9999 { // only years that MarshalJSON can write
		*s = stamp(t.UnixMilli())
	}
	return nil
}

// duration is stored as Go writes it, for example "3s".
type duration time.Duration

func (d duration) MarshalJSON() ([]byte, error) { return json.Marshal(time.Duration(d).String()) }

func (d *duration) UnmarshalJSON(b []byte) error {
	var text string
	if err := json.Unmarshal(b, &text); err != nil {
		return err
	}
	v, err := time.ParseDuration(text)
	*d = duration(v)
	return err
}

// ErrNoRecord means that a cell has no record to store, or has the record of another key.
var ErrNoRecord = errors.New("cell has no record of its key")

// encode returns the stored form of c's record. It fails with ErrNoRecord.
func encode(c policy.Cell) ([]byte, error) {
	switch {
	case c.Node != nil && c.App == nil && c.Key == policy.NodeKey(c.Node.Node):
		return policy.EncodeObject(nodeToJSON(c.Node), c.Node.Extra)
	case c.App != nil && c.Node == nil && c.Key == policy.AppKey(c.App.App):
		return policy.EncodeObject(appToJSON(c.App), c.App.Extra)
	case c.Permit != nil && c.Key == policy.PermitKey(c.Permit.App):
		return policy.EncodeObject(permitToJSON(c.Permit), c.Permit.Extra)
	case c.Config != nil && c.Key == policy.ConfigKey():
		return policy.EncodeObject(specToJSON(*c.Config), c.Config.Extra)
	}
	return nil, fmt.Errorf("%w: %s", ErrNoRecord, c.Key)
}

// decode reads the stored value of key. It never fails: an unreadable value gives a damaged cell.
func decode(key policy.Key, rev policy.Revision, value []byte) policy.Cell {
	c := policy.Cell{Key: key, Rev: rev}
	if reason := decodeInto(&c, value); reason != "" {
		return damaged(key, rev, reason)
	}
	return c
}

func damaged(key policy.Key, rev policy.Revision, reason string) policy.Cell {
	return policy.Cell{Key: key, Rev: rev, Damaged: reason}
}

func decodeInto(c *policy.Cell, value []byte) (reason string) {
	if c.Newer, reason = checkVersion(value); c.Newer || reason != "" {
		return reason
	}
	switch c.Key.Kind {
	case policy.KeyNode:
		return decodeNode(c, value)
	case policy.KeyPermit:
		return decodePermit(c, value)
	case policy.KeyConfig:
		return decodeSpec(c, value)
	}
	return decodeApp(c, value)
}

// checkVersion must run before the value is decoded, because a newer version may have changed the
// type of any other field.
func checkVersion(value []byte) (newer bool, reason string) {
	var head struct {
		V int `json:"v"`
	}
	if err := json.Unmarshal(value, &head); err != nil {
		return false, "not a record: " + err.Error()
	}
	if head.V < 1 {
		return false, "not a record: no version"
	}
	return head.V > recordVersion, ""
}

func decodeNode(c *policy.Cell, value []byte) (reason string) {
	var j nodeJSON
	extra, err := policy.DecodeObject(value, &j)
	switch {
	case err != nil:
		return "not a session record: " + err.Error()
	case policy.NodeKey(j.Name) != c.Key:
		return fmt.Sprintf("session record of %q under the key of %q", j.Name, c.Key.Name)
	case j.State == "":
		return "a session without a state"
	case time.Duration(j.TTL) > policy.TTLMax:
		return fmt.Sprintf("no node has a lease of %v", time.Duration(j.TTL))
	}
	c.Node = nodeFromJSON(&j)
	c.Node.Extra = extra
	return ""
}

func decodeApp(c *policy.Cell, value []byte) (reason string) {
	var j appJSON
	extra, err := policy.DecodeObject(value, &j)
	switch {
	case err != nil:
		return "not an ownership record: " + err.Error()
	case policy.AppKey(j.App) != c.Key:
		return fmt.Sprintf("ownership record of %q under the key of %q", j.App, c.Key.Name)
	case j.Want == "":
		return "it does not say whether the app is to run"
	}
	if e := max(j.High, j.Epoch); e > policy.EpochMax || j.Epoch.Impossible(max(j.High, 1)) {
		return fmt.Sprintf("no app has had %d epochs", e)
	}
	if name := badName(&j); name != "" {
		return fmt.Sprintf("%q is no node name", name)
	}
	if !known(j.Want, policy.WantRun, policy.WantStopped) || !known(j.First, policy.FirstNone, policy.FirstWait, policy.FirstGo) {
		c.Newer = true // these words decide who may run the app
		return ""
	}
	c.App = appFromJSON(&j)
	c.App.Extra = extra
	return ""
}

func known[T ~string](v T, words ...T) bool {
	return slices.Contains(words, v)
}

// badName returns an owner or next node whose name is invalid, or "". It does not check the names
// that are only for people.
func badName(j *appJSON) node.Name {
	names := []node.Name{j.Owner}
	if j.Next != nil {
		names = append(names, j.Next.Node)
	}
	for _, n := range names {
		if _, err := node.Parse(string(n)); n != "" && err != nil {
			return n
		}
	}
	return ""
}

func nodeToJSON(r *policy.SessionRecord) nodeJSON {
	return nodeJSON{
		Name: r.Node, Session: r.Session, State: r.State, Since: stamp(r.Since), V: recordVersion,
		Seq: r.Seq, TTL: duration(r.TTL), Agent: r.Agent,
		PID: r.PID, Start: r.StartTime, UID: r.UID, Groups: r.Groups,
		Host: r.Host, Local: r.Local,
	}
}

func nodeFromJSON(j *nodeJSON) *policy.SessionRecord {
	return &policy.SessionRecord{
		Node: j.Name, Session: j.Session, Agent: j.Agent, State: j.State,
		Host: j.Host, PID: j.PID, StartTime: j.Start, UID: j.UID, Groups: j.Groups,
		TTL: time.Duration(j.TTL), Seq: j.Seq, Since: int64(j.Since), Local: j.Local,
	}
}

func appToJSON(r *policy.AppRecord) appJSON {
	j := appJSON{
		Owner: r.Owner.Node, Epoch: r.Owner.Epoch, Session: r.Owner.Session,
		Phase: r.Phase, Want: r.Want, Since: stamp(r.Since), App: r.App, V: recordVersion,
		Nonce: r.Owner.Nonce, SRev: r.Owner.SRev, Command: r.Owner.Command,
		High: r.High, First: r.First,
		From: r.From, Pinned: r.Pinned, Spec: r.Spec,
		StartType: r.StartKind, StartFrom: r.StartFrom, Error: strings.ToValidUTF8(r.Error, "\ufffd"),
	}
	if r.Next != (policy.Slot{}) {
		j.Next = &r.Next
	}
	for _, e := range r.Ended {
		j.Ended = append(j.Ended, endedJSON{e.Node, stamp(e.At), e.Failed})
	}
	return j
}

func appFromJSON(j *appJSON) *policy.AppRecord {
	r := &policy.AppRecord{
		App: j.App,
		Owner: policy.Slot{
			Node: j.Owner, Session: j.Session, SRev: j.SRev,
			Nonce: j.Nonce, Epoch: j.Epoch, Command: j.Command,
		},
		Phase: j.Phase, High: j.High,
		Want: j.Want, First: j.First, From: j.From, Pinned: j.Pinned, Spec: j.Spec,
		StartKind: j.StartType, StartFrom: j.StartFrom, Since: int64(j.Since), Error: j.Error,
	}
	if j.Next != nil {
		r.Next = *j.Next
	}
	for _, e := range j.Ended {
		r.Ended = append(r.Ended, policy.EndedNode{Node: e.Node, At: int64(e.At), Failed: e.Failed})
	}
	return r
}

// keyOf is the inverse of policy.Key.String. ok is false if the key is not that of a cell.
func keyOf(s string) (key policy.Key, ok bool) {
	kind, token, _ := strings.Cut(s, ".")
	if s == policy.ConfigKey().String() {
		return policy.ConfigKey(), true
	}
	name, err := node.Untoken(token)
	if err != nil {
		return policy.Key{}, false
	}
	switch policy.KeyKind(kind) {
	case policy.KeyApp:
		app, err := policy.ParseApp(name)
		return policy.AppKey(app), err == nil
	case policy.KeyNode:
		n, err := node.Parse(name)
		return policy.NodeKey(n), err == nil
	case policy.KeyPermit:
		app, err := policy.ParseApp(name)
		return policy.PermitKey(app), err == nil
	}
	return policy.Key{}, false
}
