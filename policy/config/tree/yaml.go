package tree

import (
	"math/big"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/regent/regent/internal/lazy"
)

const maxYAMLDepth = 100

// ParseYAML is ReadYAML without the warnings.
func ParseYAML(file string, src []byte) (Value, *Error) {
	v, _, err := ReadYAML(file, src)
	return v, err
}

// ReadYAML reads a file with one document, as YAML 1.2 with the core schema and merge keys. An empty
// file is an empty mapping. The warnings are about text that only looks like a space, a quote or a comment.
func ReadYAML(file string, src []byte) (v Value, warnings []Error, err *Error) {
	if v, warnings, err = readYAML(file, src); err != nil {
		if cause := blameLookalike(file, src); cause != nil {
			return v, nil, cause
		}
	}
	return v, warnings, err
}

func readYAML(file string, src []byte) (v Value, warnings []Error, err *Error) {
	defer catch(file, &err)
	s := newYAMLSource(file, src)
	defer func() { warnings = s.warnings }() // they may explain an error
	for {
		document, err := s.document()
		if err == nil {
			r := yamlReader{source: s, anchors: map[*yaml.Node]Value{}}
			return r.value(document, 0), nil, nil
		}
		s.repairSyntax(err)
	}
}

// document returns the only document that is not empty.
func (s *yamlSource) document() (*yaml.Node, error) {
	var documents []yaml.Node
	if err := yaml.Load([]byte(s.text), &documents, yaml.WithAllDocuments()); err != nil {
		return nil, err
	}
	documents = slices.DeleteFunc(documents, func(d yaml.Node) bool { return isOmitted(d.Content[0]) })
	switch {
	case len(documents) == 0:
		return &yaml.Node{Kind: yaml.MappingNode, Line: 1, Column: 1}, nil
	case len(documents) > 1:
		fail(s.at(documents[1].Content[0]), "second YAML document, expected one")
	}
	return documents[0].Content[0], nil
}

func isPlain(n *yaml.Node) bool   { return n.Kind == yaml.ScalarNode && n.Style == 0 && n.Tag != "!" }
func isOmitted(n *yaml.Node) bool { return isPlain(n) && n.Value == "" }

// yamlReader turns the nodes of the library into values.
type yamlReader struct {
	source  *yamlSource
	anchors map[*yaml.Node]Value
	copied  int // values from aliases and merge keys; limited, because nested aliases could exhaust memory
}

func (r *yamlReader) count(at Position, values int) {
	if r.copied += values; r.copied > maxValues {
		fail(at, "too many values")
	}
}

func (r *yamlReader) value(n *yaml.Node, depth int) (v Value) {
	at := r.source.at(n)
	if depth > maxYAMLDepth {
		fail(at, "nested more than %d deep", maxYAMLDepth)
	}
	if n.Tag == "!" { // valid YAML, but a command would lose its negation
		fail(at, bareTag)
	}
	switch n.Kind {
	case yaml.AliasNode:
		var complete bool
		if v, complete = r.anchors[n.Alias]; !complete {
			fail(at, "the alias *%s is inside its own anchor", Clip(n.Value))
		}
		r.count(at, v.size())
	case yaml.SequenceNode:
		v.Kind = List
		for _, item := range n.Content {
			v.Items = append(v.Items, r.value(item, depth+1))
		}
	case yaml.MappingNode:
		v = Value{Kind: Map, Pairs: r.pairs(n, depth+1)}
	default:
		r.source.warnOfCurlyQuote(n)
		v = Value{Kind: String, Text: r.source.scalarText(n)}
		if isPlain(n) || n.Style&yaml.TaggedStyle != 0 && n.Tag != "!!str" {
			v = resolve(at, v.Text)
		}
	}
	if n.Style&yaml.TaggedStyle != 0 && n.Tag != coreTags[v.Kind] && (n.Tag != "!!float" || v.Kind != Int) {
		fail(at, "the YAML tag %s is not supported for %v; if it is a text, put it in quotes", Clip(n.Tag), v)
	}
	if v.At = at; n.Anchor != "" { // errors about an alias point at the alias
		r.anchors[n] = v
	}
	return v
}

var coreTags = map[Kind]string{Null: "!!null", Bool: "!!bool", Int: "!!int", Float: "!!float", String: "!!str", List: "!!seq", Map: "!!map"}

// pairs returns the mapping's own pairs, and then the other keys from merge keys (<<). The earlier mapping wins.
func (r *yamlReader) pairs(n *yaml.Node, depth int) (pairs []Pair) {
	var merged []Pair
	for entry := range slices.Chunk(n.Content, 2) {
		r.source.checkColon(n, entry[0], entry[1])
		key, value := r.value(entry[0], depth), r.value(entry[1], depth)
		if !isPlain(entry[0]) || key.Text != "<<" {
			checkKeyDepth(key.At, key, 0)
			pairs = append(pairs, Pair{key, value})
			continue
		}
		if value.Kind != List {
			value.Items = []Value{value}
		}
		for _, m := range value.Items {
			if m.Kind != Map {
				fail(key.At, "<< expects a mapping or a list of mappings, found %v", m)
			}
			r.count(key.At, len(m.Pairs))
			merged = append(merged, m.Pairs...)
		}
	}
	if merged == nil {
		return pairs
	}
	seen, own := map[string]bool{}, len(pairs)
	for i, p := range slices.Concat(pairs, merged) {
		key := p.Key.AsKey()
		if i >= own && !seen[key] {
			pairs = append(pairs, p)
		}
		seen[key] = true
	}
	return pairs
}

// The scalars of the core schema, and the further numbers of YAML 1.1.
var (
	yamlNull     = lazy.Compile(`^(|~|null|Null|NULL)$`)
	yamlBool     = lazy.Compile(`^(true|True|TRUE|false|False|FALSE)$`)
	yamlInt      = lazy.Compile(`^([-+]?\d+|0o[0-7]+|0x[[:xdigit:]]+)$`)
	yamlFloat    = lazy.Compile(`^[-+]?(\.\d+|\d+(\.\d*)?)([eE][-+]?\d+)?$`)
	yamlInfinite = lazy.Compile(`^([-+]?\.(inf|Inf|INF)|\.(nan|NaN|NAN))$`)
	olderNumber  = lazy.Compile(`^[-+]?(0b[01_]+|0o[0-7_]+|0x[[:xdigit:]_]+|\d[\d_]*(\.[\d_]*)?)$`)
)

// resolve gives a scalar without quotes its kind. A number that does not fit into 64 bits is a
// string, so it keeps its digits.
func resolve(at Position, text string) Value {
	v := Value{Kind: String, Text: text}
	switch {
	case yamlNull.MatchString(text):
		return Value{Spelled: text != ""}
	case yamlBool.MatchString(text):
		v.Kind, v.Text, v.Raw = Bool, strings.ToLower(text), text
	case yamlInfinite.MatchString(text):
		fail(at, "%s is not supported here", text)
	case yamlInt.MatchString(text):
		base := 10
		if strings.ContainsAny(text, "ox") {
			base = 0
		}
		if n := decimal(text, base); n != "" {
			v.Kind, v.Text, v.Raw = Int, n, text
		}
	case yamlFloat.MatchString(text):
		if f, err := strconv.ParseFloat(text, 64); err == nil {
			return Value{Kind: Float, Text: formatFloat(f), Raw: text}
		}
	}
	if olderNumber.MatchString(text) {
		digits := strings.ReplaceAll(text, "_", "")
		if strings.Contains(digits, ".") {
			v.Older = digits
		} else if n := decimal(digits, 0); n != v.Text {
			v.Older = n
		}
	}
	return v
}

// decimal returns an integer in base 10, or "" if it does not fit into 64 bits.
func decimal(text string, base int) string {
	if len(text) <= maxDigits {
		if n, ok := new(big.Int).SetString(text, base); ok && (n.IsInt64() || n.IsUint64()) {
			return n.String()
		}
	}
	return ""
}

// size returns the number of values in v. A long text counts as several.
func (v Value) size() (n int) {
	v.Walk(func(_ string, inner Value) { n += 1 + len(inner.Text)/32 })
	return n
}
