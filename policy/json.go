package policy

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"
)

// Extra holds, as a JSON object, the members of a record that this version does not know. They are
// written back with the record. Empty: there are none.
type Extra string

// DecodeObject reads a JSON object into a pointer to a struct. It returns the members for
// which the struct has no field.
func DecodeObject(value []byte, known any) (Extra, error) {
	strict := json.NewDecoder(bytes.NewReader(value))
	if strict.DisallowUnknownFields(); strict.Decode(known) == nil && strict.InputOffset() == int64(len(value)) { // the usual case, in a third of the time
		return "", nil
	}
	var extra map[string]json.RawMessage
	if err := json.Unmarshal(value, known); err != nil {
		return "", err
	}
	if err := json.Unmarshal(value, &extra); err != nil {
		return "", err
	}
	members := slices.Sorted(maps.Keys(extra))
	for _, field := range reflect.VisibleFields(reflect.TypeOf(known).Elem()) {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		for _, member := range members {
			if name != "" && name != "-" && strings.EqualFold(name, member) { // encoding/json ignores case too
				delete(extra, member)
			}
		}
	}
	if len(extra) == 0 {
		return "", nil
	}
	text, err := EncodeJSON(extra)
	return Extra(text), err
}

// EncodeObject is the inverse of DecodeObject. It writes the fields of the struct first.
func EncodeObject(known any, extra Extra) ([]byte, error) {
	value, err := EncodeJSON(known)
	if err != nil || extra == "" {
		return value, err
	}
	return slices.Concat(value[:len(value)-1], []byte(","), []byte(extra[1:])), nil
}

// EncodeJSON returns v as JSON. It does not escape <, > and &, because people read this JSON.
func EncodeJSON(v any) ([]byte, error) {
	var b bytes.Buffer
	enc := json.NewEncoder(&b)
	enc.SetEscapeHTML(false)
	err := enc.Encode(v)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}

// RecordVersion is the version of the records that this code writes, and the highest that it may
// act on. A new field needs a new version only if older nodes must not act without it.
// Package kv stores two things as version 2: a specification with a group of apps, and the record of a blocked app.
const RecordVersion = 1

// VersionField is the field v of a record. It holds nothing, and is written as RecordVersion.
type VersionField struct{}

func (VersionField) MarshalJSON() ([]byte, error) { return json.Marshal(RecordVersion) }
func (*VersionField) UnmarshalJSON([]byte) error  { return nil }

// Time is a date and time in Unix milliseconds; 0 means unknown. In JSON it is RFC 3339 in UTC, or null.
type Time int64

// TimeOf converts a time.Time. The zero time becomes 0.
func TimeOf(t time.Time) Time {
	if t.IsZero() {
		return 0
	}
	return Time(t.UnixMilli())
}

// UTC is the inverse of TimeOf.
func (t Time) UTC() time.Time {
	if t == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(t)).UTC()
}

// IsZero reports whether the time is unset.
func (t Time) IsZero() bool { return t == 0 }

// Format is like time.Time.Format, in UTC.
func (t Time) Format(layout string) string { return t.UTC().Format(layout) }

// Add returns the time d after t.
func (t Time) Add(d time.Duration) Time { return t + Time(d.Milliseconds()) }

// Sub returns the duration from u to t. The result is limited to a century, so that adding it to an
// instant can't overflow.
func (t Time) Sub(u Time) time.Duration {
	const century = Time(100 * 365 * 24 * time.Hour / time.Millisecond)
	return time.Duration(min(max(t-u, -century), century)) * time.Millisecond
}

func (t Time) MarshalJSON() ([]byte, error) {
	if t == 0 {
		return json.Marshal(nil)
	}
	return json.Marshal(t.UTC().Format("2006-01-02T15:04:05.000Z"))
}

// UnmarshalJSON reads an invalid time as 0, so that the rest of its record stays usable.
func (t *Time) UnmarshalJSON(b []byte) error {
	var read time.Time
	err := read.UnmarshalJSON(b)
	*t = TimeOf(read)
	if year := read.UTC().Year(); err != nil || year < 0 || year > 9999 {
		*t = 0
	}
	return nil
}

// Duration is a time.Duration that is a text in JSON, such as "3s".
type Duration time.Duration

func (d Duration) MarshalJSON() ([]byte, error) { return json.Marshal(time.Duration(d).String()) }

func (d *Duration) UnmarshalJSON(b []byte) error {
	var text string
	notText := json.Unmarshal(b, &text)
	parsed, err := time.ParseDuration(text)
	*d = Duration(parsed)
	return cmp.Or(notText, err)
}

// MarshalJSON writes milliseconds, or null for Infinite.
func (t Timeout) MarshalJSON() ([]byte, error) {
	if t == Infinite {
		return json.Marshal(nil)
	}
	return json.Marshal(time.Duration(t).Milliseconds())
}

func (t *Timeout) UnmarshalJSON(b []byte) error {
	var ms *int64
	err := json.Unmarshal(b, &ms)
	*t = Infinite
	if err == nil && ms != nil {
		*t, err = TimeoutOf(*ms)
	}
	return err
}

// TimeoutOf converts milliseconds to a Timeout.
func TimeoutOf(ms int64) (Timeout, error) {
	if ms < 0 || ms > math.MaxInt64/int64(time.Millisecond) {
		return 0, fmt.Errorf("%w: timeout of %d ms", ErrSpec, ms)
	}
	return Timeout(time.Duration(ms) * time.Millisecond), nil
}

// plainSpec is a Spec without its JSON methods.
type plainSpec Spec

func (s Spec) MarshalJSON() ([]byte, error) {
	if s.Takeover == Exclusive {
		s.Takeover = ""
	}
	return EncodeObject(plainSpec(s), s.Extra)
}

// UnmarshalJSON fills in defaults and checks the spec. It accepts unknown fields, and unknown values
// of settings such as takeover: a newer version may have written them to the store.
func (s *Spec) UnmarshalJSON(b []byte) (err error) {
	*s = Spec{Timeout: Infinite}
	s.Extra, err = DecodeObject(b, (*plainSpec)(s))
	s.setDefaults()
	return cmp.Or(err, s.checkShape())
}

// StrictSpecs are the specifications in a request. Reading them from JSON sorts them, and refuses
// anything that is invalid in a configuration file.
type StrictSpecs []Spec

func (list *StrictSpecs) UnmarshalJSON(b []byte) (err error) {
	strict := json.NewDecoder(bytes.NewReader(b))
	strict.DisallowUnknownFields()
	var specs []Spec
	if err := strict.Decode(new([]plainSpec)); err != nil {
		return err
	}
	if err := json.Unmarshal(b, &specs); err != nil {
		return err
	}
	for _, s := range specs {
		if err := s.Check(); err != nil {
			return err
		}
	}
	*list, err = SortSpecs(specs)
	return err
}
