package bus

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/applying/missed"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// wireVersion tells newer nodes which version this node understands. Nodes accept heartbeats of
// higher versions.
const wireVersion = 1

// Limits in one heartbeat, in bytes. heartbeatSizeMax is the default message limit of a NATS server. The
// other limits leave room for 4000 apps: a long error text of one program must not push out other
// facts.
const (
	heartbeatSizeMax = 1 << 20
	idMax            = 64        // IDs of session and process; a UUID has 36 bytes
	labelMax         = 256       // digest, version, bucket
	textMax          = 512       // one error, or one reason for waiting
	servicesMax      = 4 << 10   // the states of the services of one Compose project
	appTextsMax      = 128 << 10 // the texts of all apps together
	waitMax          = 256       // number of reasons for waiting
)

// Errors of encodeHeartbeat and decodeHeartbeat.
var (
	errTooLarge  = errors.New("heartbeat too large")
	errMalformed = errors.New("malformed heartbeat")
	errForeign   = errors.New("the heartbeat and its subject name different nodes")
	errStream    = errors.New("the sender is a stream, not a node")
)

// timeEnd is the end of the year 9999, in Unix milliseconds. RFC 3339 can't express later times.
const timeEnd = 253402300800000

// versionedHeartbeat is the message on the wire. policy/machine/heartbeat.go describes its fields.
type versionedHeartbeat struct {
	V int `json:"v"`
	machine.Heartbeat
}

// encodeHeartbeat returns the heartbeat as JSON, with error texts and reasons for waiting shortened. If
// the result is still too large, it omits these texts: a long error message must not stop a node's
// heartbeats.
func encodeHeartbeat(b machine.Heartbeat) ([]byte, error) {
	b, err := sanitize(b)
	if err != nil {
		return nil, err
	}
	var texts []*string
	for i := range b.Apps {
		a := &b.Apps[i]
		texts = append(texts, &a.Error, &a.Crashes.Last.Reason, &a.StatusText, &a.Check, &a.Services, &a.AnnounceError)
	}
	policy.ShortenTexts(texts, appTextsMax)
	data, err := marshalHeartbeat(b)
	if !errors.Is(err, errTooLarge) {
		return data, err
	}
	b.Waiting = nil
	for i := range b.Apps {
		b.Apps[i].Error, b.Apps[i].Crashes = "", machine.CrashReport{}
		b.Apps[i].Condition, b.Apps[i].About = policy.Condition{}, machine.About{}
	}
	return marshalHeartbeat(b)
}

func marshalHeartbeat(b machine.Heartbeat) ([]byte, error) {
	data, err := policy.EncodeJSON(versionedHeartbeat{wireVersion, b})
	return data, cmp.Or(err, checkHeartbeatSize(data))
}

func checkHeartbeatSize(data []byte) error {
	if len(data) > heartbeatSizeMax {
		return fmt.Errorf("%w: %d bytes, at most %d", errTooLarge, len(data), heartbeatSizeMax)
	}
	return nil
}

// decodeHeartbeat reads a heartbeat that has arrived on the subject of the given node. The error
// wraps errTooLarge, errMalformed or errForeign.
func decodeHeartbeat(from node.Name, data []byte) (machine.Heartbeat, error) {
	if err := checkHeartbeatSize(data); err != nil {
		return machine.Heartbeat{}, err
	}
	var w versionedHeartbeat
	err := json.Unmarshal(data, &w)
	if _, other := errors.AsType[*json.UnmarshalTypeError](err); other {
		// A newer node may have changed the type of a field. Only the fields that name the sender must be
		// readable.
		err = json.Unmarshal(data, &struct {
			V             int
			Node, Session string
			Process       string `json:"agent"`
			N             uint64
		}{})
	}
	if err != nil || w.V < 1 {
		return machine.Heartbeat{}, fmt.Errorf("%w: %w", errMalformed, cmp.Or(err, errors.New("no version")))
	}
	b, err := sanitize(w.Heartbeat)
	if err == nil && b.Node != from {
		return machine.Heartbeat{}, fmt.Errorf("%w: %q on the subject of %q", errForeign, b.Node, from)
	}
	return b, err
}

// sanitize returns a copy of the heartbeat without invalid values. Most invalid values cause no error,
// because the sender may be a healthy node of a newer version.
func sanitize(in machine.Heartbeat) (b machine.Heartbeat, err error) {
	switch _, err := node.Parse(string(in.Node)); {
	case err != nil:
		return b, fmt.Errorf("%w: %w", errMalformed, err)
	case labelOrEmpty(in.Process, idMax) == "":
		return b, fmt.Errorf("%w: invalid ID of the node's process: %q", errMalformed, truncateText(in.Process))
	case labelOrEmpty(in.Session, idMax) != in.Session:
		return b, fmt.Errorf("%w: session %q", errMalformed, truncateText(in.Session))
	}
	if in.Phase != machine.PhaseSyncing && in.Phase != machine.PhaseUp && in.Phase != machine.PhaseLeft {
		in.Phase = machine.PhaseClosing // a node in an unknown phase is alive, but gets no app
	}
	if !in.Full && !in.Changes {
		return in.Brief(), nil
	}
	b = in
	b.Digest, b.Files = labelOrEmpty(b.Digest, labelMax), labelOrEmpty(b.Files, labelMax)
	b.Version, b.Identity = labelOrEmpty(b.Version, labelMax), labelOrEmpty(b.Identity, labelMax)
	b.CopyOf = labelOrEmpty(b.CopyOf, idMax)
	if b.Disk = labelOrEmpty(b.Disk, idMax); strings.Contains(string(b.Disk), " ") { // it goes into a list
		b.Disk = ""
	}
	if b.Since < 0 || b.Since >= timeEnd {
		b.Since = 0
	}
	b.Config, b.Remarks = sanitizeFiles(in.Config), in.Remarks.Shown()
	for i := range b.Remarks {
		r := &b.Remarks[i]
		r.App, r.Kind, r.Text = labelOrEmpty(r.App, labelMax), labelOrEmpty(r.Kind, idMax), truncateText(r.Text)
		r.Advice = truncateText(r.Advice)
		if r.Time < 0 || r.Time >= timeEnd {
			r.Time = 0
		}
	}
	b.FileSystems = nil
	for _, f := range in.FileSystems[:min(len(in.FileSystems), machine.FileSystemsMax)] {
		if f.App, f.Path, f.UUID = labelOrEmpty(f.App, labelMax), truncateText(f.Path), labelOrEmpty(f.UUID, labelMax); f.App != "" && f.UUID != "" {
			b.FileSystems = append(b.FileSystems, f)
		}
	}
	b.Apps, b.Waiting, b.Heard = sanitizeApps(in.Apps), nil, nil
	for _, text := range in.Waiting[:min(len(in.Waiting), waitMax)] {
		b.Waiting = append(b.Waiting, truncateText(text))
	}
	for _, e := range in.Heard[:min(len(in.Heard), machine.EchoesMax)] {
		if labelOrEmpty(e.Process, idMax) != "" {
			b.Heard = append(b.Heard, e)
		}
	}
	return b, nil
}

func sanitizeFiles(in *policy.Files) *policy.Files {
	const hashesMax = 256
	if in == nil {
		return nil
	}
	f := &policy.Files{State: labelOrEmpty(in.State, idMax), OtherSpec: in.OtherSpec, NewSpec: in.NewSpec, Unapplied: in.Unapplied, Unread: in.Unread, Cookie: labelOrEmpty(in.Cookie, idMax)}
	if len(in.Hashes) > 0 && len(in.Hashes) <= hashesMax {
		f.Hashes = maps.Clone(in.Hashes)
		maps.DeleteFunc(f.Hashes, func(key, hash string) bool {
			return labelOrEmpty(key, labelMax) == "" || labelOrEmpty(hash, idMax) == ""
		})
	}
	if len(f.Hashes) == 0 {
		f.Hashes = nil
	}
	f.Replaced = maps.Clone(in.Replaced)
	maps.DeleteFunc(f.Replaced, func(_ string, r policy.Replacement) bool {
		return slices.ContainsFunc(r.Old, func(hash string) bool { return labelOrEmpty(hash, idMax) == "" })
	})
	missed.KeepValid(f)
	return f
}

func sanitizeApps(in []machine.AppHeartbeat) (apps []machine.AppHeartbeat) {
	for _, a := range in {
		_, err := policy.ParseApp(string(a.App))
		inOrder := len(apps) == 0 || apps[len(apps)-1].App < a.App // senders sort, so this removes duplicates
		if err == nil && inOrder && max(a.Epoch, a.Run, a.Given) <= policy.EpochMax {
			a.StatusText, a.Check = truncateText(a.StatusText), truncateText(a.Check)
			a.Announce = labelOrEmpty(a.Announce, idMax)
			a.AnnounceError = truncateText(a.AnnounceError)
			a.Services = truncateAt(servicesMax, a.Services)
			a.Type, _ = policy.ParseRestartType(string(a.Type))
			a.Unable, a.Error = truncateText(a.Unable), truncateText(a.Error)
			a.Crashes.Last.Node, a.Crashes.Last.Reason = "", truncateText(a.Crashes.Last.Reason)
			a.Failback.Node, a.Failback.Setting = labelOrEmpty(a.Failback.Node, labelMax), labelOrEmpty(a.Failback.Setting, idMax)
			a.Data.State, a.Data.Problem = labelOrEmpty(a.Data.State, idMax), truncateText(a.Data.Problem)
			a.Fault, a.Data.Fault = labelOrEmpty(a.Fault, idMax), labelOrEmpty(a.Data.Fault, idMax)
			a.Data.Holder = labelOrEmpty(a.Data.Holder, labelMax)
			a.Data.Copy = sanitizeCopy(a.Data.Copy)
			a.Crashes.Last.Cause.Kind = labelOrEmpty(a.Crashes.Last.Cause.Kind, idMax)
			a.About = sanitizeAbout(a.About)
			a.Setback.Why = truncateText(a.Setback.Why)
			a.Survival.Killed = truncateText(a.Survival.Killed)
			apps = append(apps, a)
		}
	}
	return apps
}

func sanitizeCopy(r appdata.CopyReport) appdata.CopyReport {
	r.Failure, r.Error = truncateAt(idMax, r.Failure), truncateText(r.Error)
	r.Database.Kind, r.Database.Path = labelOrEmpty(r.Database.Kind, idMax), truncateText(r.Database.Path)
	r.Aside, r.Blur, r.Pause = truncateText(r.Aside), truncateText(r.Blur), max(r.Pause, 0)
	r.AsideRest = truncateText(r.AsideRest)
	if r.Made < 0 || r.Made >= timeEnd {
		r.Made = 0
	}
	return r
}

// labelOrEmpty returns s if it is short and printable ASCII, else "". Labels appear in logs, terminals and
// metrics.
func labelOrEmpty[S ~string](s S, maxBytes int) S {
	if len(s) > maxBytes || strings.ContainsFunc(string(s), func(r rune) bool { return r < ' ' || r > '~' }) {
		return ""
	}
	return s
}

// truncateText shortens a text to textMax bytes without splitting a character, and makes it valid UTF-8.
func truncateText[S ~string](s S) S { return truncateAt(textMax, s) }

func truncateAt[S ~string](bytesMax int, s S) S {
	s = S(strings.ToValidUTF8(string(s), "\uFFFD"))
	if len(s) <= bytesMax {
		return s
	}
	cut := bytesMax - len("…")
	for !utf8.RuneStart(s[cut]) {
		cut--
	}
	return s[:cut] + "…"
}
