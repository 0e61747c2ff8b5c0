package policy

import (
	"bytes"
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// DecodeObject reads a JSON object into known, a pointer to a struct. It returns the members for
// which the struct has no field.
func DecodeObject(value []byte, known any) (Extra, error) {
	if err := json.Unmarshal(value, known); err != nil {
		return "", err
	}
	var extra map[string]json.RawMessage
	if err := json.Unmarshal(value, &extra); err != nil {
		return "", err
	}
	names := memberNames(reflect.TypeOf(known).Elem())
	for _, name := range slices.Sorted(maps.Keys(extra)) {
		if slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, name) }) { // like encoding/json, ignore case
			delete(extra, name)
		}
	}
	if len(extra) == 0 {
		return "", nil
	}
	text, err := EncodeJSON(extra)
	return Extra(text), err
}

func memberNames(t reflect.Type) (names []string) {
	for _, field := range reflect.VisibleFields(t) {
		if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); name != "" && name != "-" {
			names = append(names, name)
		}
	}
	return names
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
	if err := enc.Encode(v); err != nil {
		return nil, err
	}
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), nil
}
