package tree

import (
	"encoding/json"
	"strconv"

	"github.com/regent/regent/policy"
)

// JSON returns the value as JSON, in the form that apps receive. Atoms, binaries and printable lists
// become strings, but the atoms true, false and null keep their meaning. Tuples become arrays. Keys are
// sorted, so equal values give equal text.
func (v Value) JSON() string { return v.json(Value.Printable) }

// JSONWithLists is like JSON, but each list stays a list.
func (v Value) JSONWithLists() string { return v.json(func(Value) string { return "" }) }

func (v Value) json(asText func(list Value) string) string {
	text, _ := policy.EncodeJSON(v.native(asText)) // native returns only what JSON can encode
	return string(text)
}

// AsKey returns v as the key of a JSON object.
func (v Value) AsKey() string {
	if v.IsText() {
		return v.Text
	}
	return v.JSON()
}

func (v Value) native(asText func(Value) string) any {
	switch v.Kind {
	case Null:
		return nil
	case Int, Float:
		return json.Number(v.Text)
	case Bool, Atom:
		if v.Text == "true" || v.Text == "false" || v.Text == "null" {
			return json.RawMessage(v.Text)
		}
	case Map:
		object := map[string]any{}
		for _, p := range v.Pairs {
			object[p.Key.AsKey()] = p.Value.native(asText)
		}
		return object
	case List, ImproperList, Tuple:
		if s := asText(v); s != "" {
			return s
		}
		array := make([]any, len(v.Items))
		for i, item := range v.Items {
			array[i] = item.native(asText)
		}
		return array
	}
	return v.Text
}

// Printable returns the text of an Erlang list of Latin-1 character codes, or "" for any other
// value (OTP: io_lib:printable_latin1_list/1).
func (v Value) Printable() string {
	if !v.Erlang || v.Kind != List {
		return ""
	}
	var text []rune
	for _, item := range v.Items {
		n, _ := strconv.Atoi(item.Text)
		printable := n >= ' ' && n < 0x7F || n >= 0xA0 && n <= 0xFF || n == '\x1b' || n >= '\b' && n <= '\r'
		if item.Kind != Int || !printable {
			return ""
		}
		text = append(text, rune(n))
	}
	return string(text)
}

// maxKeyDepth limits maps within keys of maps. JSON needs strings as keys, and each level doubles
// the backslashes.
const maxKeyDepth = 3

func checkKeyDepth(at Position, v Value, depth int) {
	if depth > maxKeyDepth && v.Kind >= List {
		fail(at, "mappings are nested in keys more than %d deep", maxKeyDepth)
	}
	for _, item := range v.Items {
		checkKeyDepth(at, item, depth)
	}
	for _, p := range v.Pairs {
		checkKeyDepth(at, p.Key, depth+1)
		checkKeyDepth(at, p.Value, depth)
	}
}
