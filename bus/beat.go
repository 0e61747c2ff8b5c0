package bus

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// wireVersion tells newer nodes which version this node understands. Nodes accept heartbeats of
// higher versions.
const wireVersion = 1

// Limits in one heartbeat, in bytes. beatSizeMax is the default message limit of a NATS server. The
// other limits leave room for 4000 apps: a long error text of one program must not push out other
// facts.
const (
	beatSizeMax = 1 << 20
	idMax       = 64  // session, agent; a UUID has 36 bytes
	labelMax    = 256 // digest, version, bucket
	textMax     = 512 // one error, or one reason for waiting
	waitMax     = 256 // number of reasons for waiting
)

// Errors of encodeBeat and decodeBeat.
var (
	errTooLarge  = errors.New("heartbeat too large")
	errMalformed = errors.New("malformed heartbeat")
	errForeign   = errors.New("heartbeat of another node than its subject says")
	errStream    = errors.New("a stream has sent it, and no node")
)

// beat is a heartbeat as JSON. People can read it with "nats sub 'regent.default.hb.*'":
//
//	{"v":1,"node":"node1@lxw","agent":"5f0c…","session":"9d2e…","n":17,"phase":"up","full":true,
//	 "digest":"…","version":"1.0.0","since":"2026-01-02T15:04:05.000Z",
//	 "apps":[{"app":"myapp","started":true,"type":"permanent","epoch":12}],"bucket":"…","vouches":true}
//
// New versions may add fields, but never change the meaning of a field. A reader ignores values
// that it can't read: they may come from a newer node, which is alive.
//
// Senders are not trusted. decodeBeat never panics and returns only values that an honest node
// could send.
type beat struct {
	sender
	Phase  string `json:"phase"`
	Hidden bool   `json:"hidden,omitempty"`
	Full   bool   `json:"full,omitempty"`

	Digest  string    `json:"digest,omitempty"`
	Files   string    `json:"files,omitempty"`
	Spec    uint64    `json:"spec,omitempty"`
	Version string    `json:"version,omitempty"`
	Since   string    `json:"since,omitempty"`
	Apps    []appBeat `json:"apps,omitempty"`
	Bucket  string    `json:"bucket,omitempty"`
	Memory  bool      `json:"memory,omitempty"`
	Vouches bool      `json:"vouches,omitempty"`
	Waiting []string  `json:"waiting,omitempty"`
	Seq     uint64    `json:"seq,omitempty"`
	Heard   []echo    `json:"heard,omitempty"`
}

// sender identifies the sending node. A heartbeat without it is refused.
type sender struct {
	V       int    `json:"v"`
	Node    string `json:"node"`
	Agent   string `json:"agent"`
	Session string `json:"session,omitempty"`
	N       uint64 `json:"n"`
}

type echo struct {
	Agent string `json:"agent"`
	N     uint64 `json:"n"`
}

type appBeat struct {
	App     string `json:"app"`
	Started bool   `json:"started,omitempty"`
	Type    string `json:"type,omitempty"`
	Unable  string `json:"unable,omitempty"`
	Retry   bool   `json:"retry,omitempty"`
	Error   string `json:"error,omitempty"`
	Running bool   `json:"running,omitempty"`
	Epoch   uint64 `json:"epoch,omitempty"`
	Run     uint64 `json:"run,omitempty"`
	Given   uint64 `json:"given,omitempty"`
	Ending  bool   `json:"ending,omitempty"`
}

// encodeBeat encodes b. It shortens long texts for people, and leaves them out if the heartbeat is
// still too large: a long error message must not stop a node's heartbeats. It returns errTooLarge
// if the rest is too large too, and errMalformed if decodeBeat would refuse b.
func encodeBeat(b machine.Heartbeat) ([]byte, error) {
	w := toWire(b)
	if _, err := fromWire(w); err != nil {
		return nil, err
	}
	data, err := marshal(w)
	if errors.Is(err, errTooLarge) {
		data, err = marshal(w.withoutTexts())
	}
	return data, err
}

func marshal(w beat) ([]byte, error) {
	var buf bytes.Buffer
	enc := json.NewEncoder(&buf)
	enc.SetEscapeHTML(false) // people read it, browsers don't
	if err := enc.Encode(w); err != nil {
		return nil, fmt.Errorf("%w: %w", errMalformed, err)
	}
	data := bytes.TrimSuffix(buf.Bytes(), []byte{'\n'})
	if len(data) > beatSizeMax {
		return nil, fmt.Errorf("%w: %d bytes, at most %d", errTooLarge, len(data), beatSizeMax)
	}
	return data, nil
}

func (w beat) withoutTexts() beat {
	w.Waiting = nil
	w.Apps = slices.Clone(w.Apps)
	for i := range w.Apps {
		w.Apps[i].Error = ""
	}
	return w
}

// decodeBeat reads a heartbeat that arrived on the subject of node from. The error wraps
// errTooLarge, errMalformed or errForeign.
func decodeBeat(from node.Name, data []byte) (machine.Heartbeat, error) {
	if len(data) > beatSizeMax {
		return machine.Heartbeat{}, fmt.Errorf("%w: %d bytes, at most %d", errTooLarge, len(data), beatSizeMax)
	}
	w, err := unmarshal(data)
	if err != nil {
		return machine.Heartbeat{}, err
	}
	b, err := fromWire(w)
	if err != nil {
		return machine.Heartbeat{}, err
	}
	if b.Node != from {
		return machine.Heartbeat{}, fmt.Errorf("%w: %q on the subject of %q", errForeign, b.Node, from)
	}
	return b, nil
}

// unmarshal ignores fields with an unexpected type, except the fields of sender.
func unmarshal(data []byte) (w beat, err error) {
	err = json.Unmarshal(data, &w)
	if _, other := errors.AsType[*json.UnmarshalTypeError](err); other {
		err = json.Unmarshal(data, &w.sender)
	}
	if err != nil {
		return beat{}, fmt.Errorf("%w: %w", errMalformed, err)
	}
	return w, nil
}

func toWire(b machine.Heartbeat) beat {
	w := beat{
		sender: sender{V: wireVersion, Node: string(b.Node), Agent: string(b.Agent), Session: string(b.Session), N: b.N},
		Phase:  string(b.Phase), Hidden: b.Hidden, Full: b.Full,
	}
	if !b.Full {
		return w
	}
	w.Digest, w.Files, w.Spec, w.Version, w.Since = b.Digest, b.Files, uint64(b.Spec), b.Version, formatTime(b.Since)
	w.Bucket, w.Memory, w.Vouches = string(b.Identity), b.Memory, b.Vouches
	for _, a := range b.Apps {
		w.Apps = append(w.Apps, appBeat{
			App: string(a.App), Started: a.Started, Type: string(a.Type),
			Unable: string(a.Unable), Retry: a.Retry, Error: clip(a.Error), Running: a.Running, Epoch: uint64(a.Epoch),
			Run: uint64(a.Run), Given: uint64(a.Given), Ending: a.Ending,
		})
	}
	slices.SortFunc(w.Apps, func(x, y appBeat) int { return cmp.Compare(x.App, y.App) })
	for _, text := range b.Waiting[:min(len(b.Waiting), waitMax)] {
		w.Waiting = append(w.Waiting, clip(text))
	}
	w.Seq = uint64(b.Seq)
	for _, e := range b.Heard[:min(len(b.Heard), machine.EchoesMax)] {
		w.Heard = append(w.Heard, echo{string(e.Agent), e.N})
	}
	return w
}

func fromWire(w beat) (machine.Heartbeat, error) {
	name, err := node.Parse(w.Node)
	switch {
	case err != nil:
		return machine.Heartbeat{}, fmt.Errorf("%w: %w", errMalformed, err)
	case w.V < 1:
		return machine.Heartbeat{}, fmt.Errorf("%w: no version", errMalformed)
	case w.Agent == "" || label(w.Agent, idMax) == "":
		return machine.Heartbeat{}, fmt.Errorf("%w: agent %q", errMalformed, clip(w.Agent))
	case w.Session != "" && label(w.Session, idMax) == "":
		return machine.Heartbeat{}, fmt.Errorf("%w: session %q", errMalformed, clip(w.Session))
	}
	b := machine.Heartbeat{
		Node: name, Agent: policy.Nonce(w.Agent), Session: policy.Session(w.Session),
		N: w.N, Phase: phase(w.Phase), Hidden: w.Hidden, Full: w.Full,
	}
	if w.Full {
		fillFull(&b, w)
	}
	return b, nil
}

// phase treats an unknown phase, from a newer version, as closing: the node is alive but gets no
// app.
func phase(s string) machine.Phase {
	switch p := machine.Phase(s); p {
	case machine.PhaseSyncing, machine.PhaseUp, machine.PhaseLeft:
		return p
	}
	return machine.PhaseClosing
}

// fillFull adds the fields that only a full heartbeat has.
func fillFull(b *machine.Heartbeat, w beat) {
	b.Files = label(w.Files, labelMax)
	b.Digest, b.Version, b.Identity = label(w.Digest, labelMax), label(w.Version, labelMax), policy.Identity(label(w.Bucket, labelMax))
	b.Spec, b.Since, b.Seq = policy.Revision(w.Spec), parseTime(w.Since), policy.Revision(w.Seq)
	b.Memory, b.Vouches = w.Memory, w.Vouches
	for _, a := range w.Apps {
		app, ok := readApp(a)
		// Senders sort the apps. So this check also removes duplicates.
		if n := len(b.Apps); ok && (n == 0 || b.Apps[n-1].App < app.App) {
			b.Apps = append(b.Apps, app)
		}
	}
	for _, text := range w.Waiting[:min(len(w.Waiting), waitMax)] {
		b.Waiting = append(b.Waiting, clip(text))
	}
	for _, e := range w.Heard[:min(len(w.Heard), machine.EchoesMax)] {
		if agent := label(e.Agent, idMax); agent != "" {
			b.Heard = append(b.Heard, machine.Echo{Agent: policy.Nonce(agent), N: e.N})
		}
	}
}

func readApp(a appBeat) (app machine.AppHeartbeat, ok bool) {
	name, err := policy.ParseApp(a.App)
	if err != nil || max(a.Epoch, a.Run, a.Given) > uint64(policy.EpochMax) {
		return machine.AppHeartbeat{}, false
	}
	typ, _ := policy.ParseRestartType(a.Type)
	return machine.AppHeartbeat{
		App: name, Started: a.Started, Type: typ, Unable: status.Standing(clip(a.Unable)), Retry: a.Retry,
		Error: clip(a.Error), Running: a.Running, Epoch: policy.Epoch(a.Epoch),
		Run: policy.Epoch(a.Run), Given: policy.Epoch(a.Given), Ending: a.Ending,
	}, true
}

// label returns "" for text that can't be an identifier, because labels appear in logs, terminals
// and metrics.
func label(s string, most int) string {
	if len(s) > most || strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' }) {
		return ""
	}
	return s
}

// clip shortens a text to textMax bytes without splitting a character, and makes it valid UTF-8.
func clip(s string) string {
	s = strings.ToValidUTF8(s, "\uFFFD")
	if len(s) <= textMax {
		return s
	}
	cut := textMax - len("…")
	for !utf8.RuneStart(s[cut]) {
		cut--
	}
	return s[:cut] + "…"
}

const timeForm = "2006-01-02T15:04:05.000Z"

// timeEnd is the end of the year 9999 in Unix milliseconds. timeForm has only four digits for the
// year.
const timeEnd = 253402300800000

// formatTime formats Unix milliseconds. It returns "" for 0 and for impossible times: a wrong clock
// must not stop a node's heartbeats.
func formatTime(ms int64) string {
	if ms <= 0 || ms >= timeEnd {
		return ""
	}
	return time.UnixMilli(ms).UTC().Format(timeForm)
}

func parseTime(s string) (ms int64) {
	t, err := time.Parse(time.RFC3339, s)
	if ms = t.UnixMilli(); err != nil || ms < 0 || ms >= timeEnd {
		return 0
	}
	return ms
}
