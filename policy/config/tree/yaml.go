package tree

import (
	"fmt"
	"slices"
	"strings"

	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/token"
)

// Limits of a YAML file.
const (
	maxYAMLDepth = 100
	maxInRow     = 50 // limit on consecutive blank lines or "<" characters
)

// ParseYAML reads a file with one document. An empty file is an empty mapping.
//
// The YAML library makes the tokens, and so reads all strings and numbers. Its parser is not used,
// because its time grows with the square of the number of keys.
func ParseYAML(file string, src []byte) (v Value, err *Error) {
	defer catch(file, &err)
	text, start := strings.TrimPrefix(string(src), "\ufeff"), Position{file, 1, 1}
	checkYAMLSize(start, text)
	tokens := slices.DeleteFunc(lexer.Tokenize(text), func(t *token.Token) bool { return t.Type == token.CommentType })
	p := yamlParser{file: file, tokens: tokens, anchors: map[string]Value{}}
	if t := tokens.InvalidToken(); t != nil && strings.Contains(t.Error, "'\t'") {
		fail(p.position(t), "the line is indented with a tab; YAML needs spaces")
	} else if t != nil {
		fail(p.position(t), "%s", t.Error)
	}
	end := start.after(text)
	p.eof = &token.Token{Type: token.DocumentEndType, Position: &token.Position{Line: end.Line, Column: end.Column}}

	if !p.findDocument() {
		return Value{At: start, Kind: Map}, nil
	}
	v = p.value()
	if !p.atDocumentEnd() {
		p.unexpected("the next entry; check the indentation")
	}
	if p.findDocument() {
		fail(p.at(), "second YAML document, expected one")
	}
	return v, nil
}

// checkYAMLSize refuses text for which the library would need too much memory or time. The library's time
// is quadratic in the number of consecutive blank lines or "<" characters.
func checkYAMLSize(start Position, text string) {
	if i := strings.Index(text, strings.Repeat("<", maxInRow+1)); i >= 0 {
		fail(start.after(text[:i+maxInRow]), "more than %d times '<' in a row", maxInRow)
	}
	marks, newlines := 0, 0
	for i, r := range text {
		if r == '\r' && !strings.HasPrefix(text[i:], "\r\n") {
			r = '\n' // a carriage return alone ends a line, too
		}
		if strings.ContainsRune("\n,:[{&*!?", r) || strings.HasPrefix(text[i:], "- ") {
			marks++
		}
		if r == '\n' {
			newlines++
		} else if r != ' ' && r != '\t' && r != '\r' {
			newlines = 0
		}
		switch {
		case marks > maxValues:
			fail(start.after(text[:i]), "more than %d keys, values and lines", maxValues)
		case newlines > maxInRow:
			fail(start.after(text[:i]), "more than %d blank lines in a row", maxInRow)
		}
	}
}

type yamlParser struct {
	file    string
	tokens  token.Tokens
	eof     *token.Token // follows the last token
	current int          // index into tokens
	depth   int
	aliased int // number of values that aliases expand to; limited, because nested aliases could exhaust memory
	merged  int // pairs that merge keys have copied
	anchors map[string]Value
}

func (p *yamlParser) peek(ahead int) *token.Token {
	if i := p.current + ahead; i < len(p.tokens) {
		return p.tokens[i]
	}
	return p.eof
}

func (p *yamlParser) next() *token.Token {
	p.current++
	return p.peek(-1)
}

func (p *yamlParser) position(t *token.Token) Position {
	return Position{p.file, max(t.Position.Line, 1), max(t.Position.Column, 1)}
}

func (p *yamlParser) at() Position                { return p.position(p.peek(0)) }
func (p *yamlParser) is(types ...token.Type) bool { return slices.Contains(types, p.peek(0).Type) }
func (p *yamlParser) accept(t token.Type) bool    { return p.is(t) && p.next() != nil }
func (p *yamlParser) atDash() bool                { return p.is(token.SequenceEntryType) }

func (p *yamlParser) atDashOrKey() bool { return p.atDash() || p.atKey() }

func (p *yamlParser) atDocumentEnd() bool {
	return p.is(token.DocumentHeaderType, token.DocumentEndType)
}

func (p *yamlParser) atFlowEntryEnd() bool {
	return p.is(token.CollectEntryType, token.SequenceEndType, token.MappingEndType)
}

// atKey reports whether a key and its colon come next.
func (p *yamlParser) atKey() bool {
	i := 0
	if p.is(token.AnchorType) && p.peek(2).Position.Line == p.at().Line {
		i = 2 // skip "&" and the anchor's name
	}
	if p.peek(i).Type == token.AliasType {
		i++
	}
	return p.peek(i+1).Type == token.MappingValueType && !p.atFlowEntryEnd() && !p.atDocumentEnd()
}

// unexpected reports a syntax error at the current token, or at an unclosed bracket if there is one.
func (p *yamlParser) unexpected(expected string) {
	found := fmt.Sprintf("%q", Clip(p.peek(0).Value))
	if p.peek(0) == p.eof {
		found = "end of file"
	}
	var open []*token.Token
	for _, t := range p.tokens {
		switch t.Type {
		case token.SequenceStartType, token.MappingStartType:
			open = append(open, t)
		case token.SequenceEndType, token.MappingEndType:
			open = open[:max(len(open)-1, 0)]
		}
	}
	if n := len(open); n > 0 && open[n-1].Position.Line <= p.at().Line {
		bracket := open[n-1]
		fail(p.position(bracket), "'%s' is never closed: %s at %s, expected %s", bracket.Value, found, p.at().lineColumn(), expected)
	}
	fail(p.at(), "unexpected %s, expected %s", found, expected)
}

// findDocument skips "---", "..." and lines like "%YAML 1.2". It reports whether anything follows.
func (p *yamlParser) findDocument() bool {
	for directiveLine := 0; p.peek(0) != p.eof; p.next() {
		if p.is(token.DirectiveType) {
			directiveLine = p.at().Line
		}
		if !p.atDocumentEnd() && p.at().Line != directiveLine {
			return true
		}
	}
	return false
}

func (p *yamlParser) value() Value {
	if p.depth > maxYAMLDepth {
		fail(p.at(), "nested more than %d deep", maxYAMLDepth)
	}
	p.depth++
	defer func() { p.depth-- }()

	v := Value{At: p.at(), Kind: List}
	switch {
	case p.atDash():
		for p.atDash() && p.at().Column == v.At.Column {
			v.Items = append(v.Items, p.indented(p.position(p.next()), p.atDashOrKey))
		}
	case p.accept(token.SequenceStartType):
		p.flowEntries(token.SequenceEndType, "',' or ']'", func() { v.Items = append(v.Items, p.value()) })
	case p.accept(token.MappingStartType):
		var m yamlMapping
		p.flowEntries(token.MappingEndType, "',' or '}'", func() { p.pair(&m, p.flowValue) })
		v.Kind, v.Pairs = Map, m.pairs()
	case p.atKey():
		var m yamlMapping
		for p.at().Column == v.At.Column && !p.atDocumentEnd() && !p.atFlowEntryEnd() {
			if !p.atKey() {
				p.unexpected("a key with a colon")
			}
			p.pair(&m, p.blockValue)
		}
		v.Kind, v.Pairs = Map, m.pairs()
	case p.is(token.AnchorType):
		return p.anchored(p.value)
	default:
		return p.scalar()
	}
	return v
}

// flowEntries reads the entries within brackets, and the closing bracket.
func (p *yamlParser) flowEntries(closing token.Type, expected string, entry func()) {
	for !p.accept(closing) {
		entry()
		if !p.is(closing) && !p.accept(token.CollectEntryType) {
			p.unexpected(expected)
		}
	}
}

func (p *yamlParser) pair(m *yamlMapping, readValue func(key Position) Value) {
	at := p.at()
	if p.accept(token.MergeKeyType) {
		v := readValue(at)
		if v.Kind != Map {
			fail(at, "<< expects a mapping, found %v", v)
		}
		if p.merged += len(v.Pairs); p.merged > maxValues {
			fail(at, "too many values")
		}
		m.merged = append(m.merged, v.Pairs...)
		return
	}
	key := p.anchored(p.scalar)
	checkKeyDepth(at, key, 0)
	m.own = append(m.own, Pair{key, readValue(at)})
}

// flowValue reads what follows a key within braces. The colon and the value may be missing.
func (p *yamlParser) flowValue(Position) Value {
	colon := p.accept(token.MappingValueType)
	if p.atFlowEntryEnd() {
		return p.missing()
	}
	if !colon {
		p.current-- // point at the key
		p.unexpected("a key with a colon")
	}
	return p.value()
}

// blockValue reads the colon and the value after a key outside of braces.
func (p *yamlParser) blockValue(key Position) Value {
	if p.next().Position.Line != key.Line {
		fail(key, "expected a key with a colon on this line")
	}
	if p.at().Line == key.Line && p.atDashOrKey() {
		p.unexpected("a value; check the indentation, or put the value in quotes")
	}
	return p.indented(key, p.atKey)
}

// indented reads the value after a key or a list dash; parent is the position of that key or dash.
// The value is missing if the next token begins another entry of this block or of an outer block.
func (p *yamlParser) indented(parent Position, atEntry func() bool) Value {
	read := func() Value {
		column := p.at().Column
		if p.atDocumentEnd() || column < parent.Column || column == parent.Column && atEntry() {
			return p.missing()
		}
		return p.value()
	}
	if p.at().Line == parent.Line && !p.atKey() {
		return p.anchored(read)
	}
	return read()
}

// missing returns a null for an omitted value, positioned just after the last token.
func (p *yamlParser) missing() Value { return Value{At: p.position(p.peek(-1)).after(" ")} }

// anchored reads a value that may have an anchor (&name) before it.
func (p *yamlParser) anchored(read func() Value) Value {
	if !p.accept(token.AnchorType) {
		return read()
	}
	line := p.at().Line
	name := p.anchorName()
	if p.is(token.AnchorType, token.AliasType) && !p.atKey() || p.atDash() && p.at().Line == line {
		p.unexpected("a value after the anchor")
	}
	v := read()
	p.anchors[name] = v
	return v
}

// anchorName reads the name that directly follows "&" or "*".
func (p *yamlParser) anchorName() string {
	if t := p.peek(0); t.Indicator != token.NotIndicator || p.atDocumentEnd() || !strings.HasPrefix(t.Origin, t.Value) {
		p.unexpected("the name of an anchor")
	}
	return p.next().Value
}

// scalar reads a scalar or an alias.
func (p *yamlParser) scalar() Value {
	v := Value{At: p.at()}
	switch t := p.peek(0); t.Type {
	case token.AliasType:
		return p.alias()
	case token.NullType:
	case token.BoolType:
		v.Kind, v.Text = Bool, strings.ToLower(t.Value)
	case token.IntegerType, token.BinaryIntegerType, token.OctetIntegerType, token.HexIntegerType:
		// A number that does not fit into 64 bits is a string token, so it keeps its digits.
		v.Kind, v.Text, v.Raw = Int, fmt.Sprint(token.ToNumber(t.Value).Value), t.Value
	case token.FloatType:
		v.Kind, v.Text, v.Raw = Float, formatFloat(token.ToNumber(t.Value).Value.(float64)), t.Value
	case token.StringType, token.SingleQuoteType, token.DoubleQuoteType:
		v.Kind, v.Text = String, t.Value
	case token.LiteralType, token.FoldedType: // the text follows "|" or ">"
		p.next()
		if !p.is(token.StringType) && p.peek(0) != p.eof {
			p.unexpected("indented text")
		}
		v.Kind, v.Text = String, p.peek(0).Value
	case token.TagType:
		fail(v.At, "YAML tags are not supported")
	case token.NanType, token.InfinityType, token.MappingKeyType, token.MergeKeyType:
		fail(v.At, "%s is not supported here", t.Value)
	default:
		p.unexpected("a value")
	}
	if !isLegalText(v.Text) {
		fail(v.At, "illegal character, or invalid UTF-8")
	}
	p.next()
	return v
}

// alias reads *name. The value gets the position of the alias, so that errors point there.
func (p *yamlParser) alias() Value {
	at := p.position(p.next())
	name := p.anchorName()
	v, found := p.anchors[name]
	if !found {
		fail(at, "no anchor %q before this alias", Clip(name))
	}
	if p.aliased += v.size(); p.aliased > maxValues {
		fail(at, "too many values")
	}
	v.At = at
	return v
}

// size returns the number of values in v. A long text counts as several.
func (v Value) size() int {
	n := 1 + len(v.Text)/32
	for _, item := range v.Items {
		n += item.size()
	}
	for _, p := range v.Pairs {
		n += p.Key.size() + p.Value.size()
	}
	return n
}

// yamlMapping has the pairs of a mapping, and those that it gets from merge keys (<<).
type yamlMapping struct{ own, merged []Pair }

// pairs returns the mapping's own pairs, plus the merged pairs that they don't override.
func (m yamlMapping) pairs() []Pair {
	if len(m.merged) == 0 {
		return m.own
	}
	var all []Pair
	seen := map[string]bool{}
	for i, p := range slices.Concat(m.own, m.merged) {
		if key := p.Key.AsKey(); i < len(m.own) || !seen[key] {
			seen[key] = true
			all = append(all, p)
		}
	}
	return all
}
