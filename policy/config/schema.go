package config

// This file describes the tables of keys.go to editors and to man.

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy"
)

// Key describes one key of a YAML file, in plain text.
type Key struct {
	Path    string // such as apps.APP.stop.signal
	Value   string
	Default string
	Meaning string
}

// Keys returns all keys that have a description, in the order of the tables.
func Keys() []Key { return describeKeys("", documentedKeys()) }

// documentedKeys returns the keys with the defaults of a YAML file.
func documentedKeys() []key {
	keys := newConfig().keys()
	findKey(keys, "apps").keys = new(newApp("", policy.RegentRules)).keys()
	return keys
}

func describeKeys(prefix string, keys []key) (all []Key) {
	for _, k := range keys {
		path := strings.TrimSuffix(prefix+k.name+"."+k.entry, ".")
		if k.meaning != "" {
			all = append(all, Key{path, plainText(k.allowed), k.defaultText(), plainText(k.meaning)})
		}
		all = append(all, describeKeys(path+".", k.keys)...)
	}
	return all
}

// defaultText returns the value that means the same as leaving the key out, or "".
func (f field) defaultText() string {
	if f.takesAuto {
		return auto
	}
	return cmp.Or(f.usual, strings.TrimSuffix(f.print(), "[]"))
}

var markdownLink = lazy.Compile(`\[([^]]+)\]\([^)]+\)`)

func plainText(markdown string) string {
	return strings.ReplaceAll(markdownLink.ReplaceAllString(markdown, "$1"), "`", "")
}

// schema is the part of JSON Schema that the keys need.
type schema map[string]any

// JSONSchema returns the schema of a YAML file. It checks names and types. Load checks much more.
func JSONSchema() []byte {
	keys := documentedKeys()
	s := objectSchema(keys)
	addDefaults(s, keys)
	s["$schema"], s["title"] = "http://json-schema.org/draft-07/schema#", "The configuration of regent"
	text, _ := json.MarshalIndent(s, "", "  ") // texts, lists and maps can always be encoded
	return append(text, '\n')
}

// addDefaults describes the keys of "defaults", and lets an app turn each of them off.
func addDefaults(file schema, keys []key) {
	shared := slices.DeleteFunc(slices.Clone(findKey(keys, "apps").keys), func(k key) bool { return ownKeys[k.name] != "" })
	times := findKey(shared, "schedule")
	times.keys = slices.DeleteFunc(slices.Clone(times.keys), func(k key) bool { return k.name == "cron" })
	block := objectSchema(shared)
	block["description"] = plainText(findKey(keys, "defaults").meaning)
	file.child("properties")["defaults"] = block
	app := file.child("properties").child("apps").child("additionalProperties").child("properties")
	for _, k := range shared {
		app.child(k.name).allowNull()
	}
}

// child returns a nested schema, or nil.
func (s schema) child(name string) schema {
	inner, _ := s[name].(schema)
	return inner
}

// allowNull changes the schema of a key, and those of its nested keys.
func (s schema) allowNull() {
	switch types := s["type"].(type) {
	case string:
		s["type"] = []string{types, "null"}
	case []string:
		s["type"] = union(types, []string{"null"})
	}
	if words, ok := s["enum"].([]string); ok {
		s["enum"] = append(convert(words, func(word string) any { return word }), nil)
	}
	if forms, ok := s["anyOf"].([]schema); ok {
		forms[0].allowNull()
		s["anyOf"] = append(forms, schema{"type": "null"})
	}
	for _, name := range sortedKeys(s.child("properties")) {
		s.child("properties").child(name).allowNull()
	}
	if entry := s.child("additionalProperties"); entry != nil {
		entry.allowNull()
	}
}

func objectSchema(keys []key) schema {
	properties := schema{}
	for _, k := range keys {
		s := k.schema()
		for range strings.FieldsFuncSeq(k.entry, func(r rune) bool { return r == '.' }) {
			s = schema{"type": []string{"object", "null"}, "additionalProperties": s}
		}
		if k.meaning != "" {
			s["description"] = plainText(k.meaning)
		}
		properties[k.name] = s
	}
	return schema{"type": []string{"object", "null"}, "properties": properties, "additionalProperties": false}
}

func scalar() schema           { return schema{"type": []string{"string", "number"}} }
func listOf(s schema) schema   { return schema{"type": "array", "items": s} }
func anyOf(s ...schema) schema { return schema{"anyOf": s} }
func only(words ...any) schema { return schema{"enum": words} }

// schema follows the words with which the manual describes the value. Unknown words mean a text or a number.
func (f field) schema() schema {
	one, orList := strings.CutSuffix(f.allowed, ", or a list")
	switch {
	case f.takesAuto:
		f.takesAuto = false
		return anyOf(f.schema(), only(auto))
	case orList:
		f.allowed = one
		return anyOf(f.schema(), listOf(f.schema()))
	case f.choices != nil:
		return schema{"enum": f.choices}
	case f.keys != nil:
		return f.mappingSchema()
	case one == "anything":
		return schema{}
	case one == "`true`, `false`":
		return schema{"type": "boolean"}
	case one == "integer", one == "number":
		return schema{"type": one}
	case strings.HasPrefix(one, "duration"):
		s := anyOf(schema{"type": "string", "pattern": `^(0|([0-9.]+(ns|us|µs|ms|s|m|h))+)$`}, only(0))
		if strings.Contains(one, "infinity") {
			s = anyOf(s, only("infinity"))
		}
		return s
	case strings.HasSuffix(one, "`all`"):
		return anyOf(only("all"), listOf(anyOf(scalar(), listOf(scalar()))))
	case strings.HasSuffix(one, code(each)):
		return anyOf(only("all", each), listOf(anyOf(scalar(), listOf(scalar()))))
	case strings.HasPrefix(one, "list of"):
		return listOf(schema{})
	case one == "string" && f.entry != "": // a variable
		return schema{"type": []string{"string", "number", "boolean"}}
	}
	return scalar()
}

// mappingSchema also allows the short form of a mapping.
func (f field) mappingSchema() schema {
	s := objectSchema(f.keys)
	for _, k := range f.keys {
		if strings.Contains(k.meaning, "Short form:") {
			return anyOf(s, k.schema())
		}
	}
	switch {
	case f.allowed == "list of entries":
		return listOf(s)
	case strings.HasPrefix(f.allowed, "`notify`"):
		return anyOf(s, only("notify"))
	case f.allowed == "address":
		return anyOf(s, scalar())
	}
	return s
}
