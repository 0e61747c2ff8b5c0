package tree

import (
	"bytes"
	"fmt"
	"math/big"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/regent/regent/internal/lazy"
)

// Limits of Erlang terms.
const (
	MaxAtom        = 255 // characters, as in Erlang
	maxErlangDepth = 500
	maxSegmentBits = 4096
)

// ParseErlang reads terms as Erlang's file:consult does. Each term ends with a dot. The second
// result is the position of the end of the file.
//
//	TERM    = atom | ["-" | "+"] number | "$"char | string+
//	        | "[" [TERM {"," TERM} ["|" TERM]] "]"
//	        | "{" [TERM {"," TERM}] "}"
//	        | "#{" [TERM "=>" TERM {"," TERM "=>" TERM}] "}"
//	        | "<<" [SEGMENT {"," SEGMENT}] ">>"
//	        | "(" TERM ")"
//	        | "fun" atom ":" atom "/" integer
//	SEGMENT = (string+ | integer) [":" bits] ["/utf8" | "/integer"]
func ParseErlang(file string, src []byte) (terms []Value, end Position, err *Error) {
	defer catch(file, &err)
	p := erlangParser{scanner: scanner{rest: decodeSource(src), at: Position{file, 1, 1}}}
	for p.next(); p.tok.kind != tokEOF; {
		v := p.term()
		p.expect(tokEnd, "'.' to end the term")
		checkKeyDepth(v.At, v, 0)
		terms = append(terms, v)
	}
	return terms, p.at, nil
}

var codingComment = lazy.Compile(`(?i)^.*?coding[ \t]*[:=][ \t]*(latin-1)?`)

// decodeSource obeys a comment "coding: latin-1" in the first two lines (OTP: epp:read_encoding/1).
func decodeSource(src []byte) string {
	lines := bytes.SplitN(src, []byte("\n"), 3)
	for _, line := range lines[:min(2, len(lines))] {
		_, comment, _ := bytes.Cut(line, []byte("%"))
		if m := codingComment.FindSubmatch(comment); m != nil && m[1] != nil {
			return fromLatin1(src)
		} else if m != nil {
			break
		}
	}
	return string(src)
}

func fromLatin1(src []byte) string {
	var b strings.Builder
	for _, c := range src {
		b.WriteRune(rune(c))
	}
	return b.String()
}

type erlangParser struct {
	scanner
	open   []erlangToken // brackets that are not closed yet
	values int
}

func (p *erlangParser) count(at Position, values int) {
	if p.values += values; p.values > maxValues {
		fail(at, "more than %d terms", maxValues)
	}
}

// accept reads the current token if it is of this kind.
func (p *erlangParser) accept(kind string) bool {
	if p.tok.kind != kind {
		return false
	}
	p.next()
	return true
}

// expect reads a token of this kind and returns its text.
func (p *erlangParser) expect(kind, expected string) string {
	if p.tok.kind != kind {
		p.unexpected(expected)
	}
	return p.next().text
}

// unexpected fails at the current token, or at the open bracket if the term ends too early.
func (p *erlangParser) unexpected(expected string) {
	if len(p.open) > 0 {
		switch bracket := p.open[len(p.open)-1]; p.tok.kind {
		case tokEOF, tokEnd:
			fail(bracket.at, "%v is never closed: %v at %s, expected %s", bracket, p.tok, p.tok.at.lineColumn(), expected)
		case "]", "}", ")", ">>":
			expected += fmt.Sprintf(" (%v is open since %s)", bracket, bracket.at.lineColumn())
		}
	}
	switch p.tok.kind {
	case tokReserved:
		expected += " (an atom of this name needs quotes)"
	case tokVariable:
		expected += " (an atom that begins with a capital letter or _ needs quotes)"
	}
	fail(p.tok.at, "unexpected %v, expected %s", p.tok, expected)
}

func (p *erlangParser) term() (v Value) {
	at := p.tok.at
	p.count(at, 1)
	switch p.tok.kind {
	case tokAtom:
		if utf8.RuneCountInString(p.tok.text) > MaxAtom {
			fail(at, "atom of more than %d characters", MaxAtom)
		}
		v = Value{Kind: Atom, Text: p.next().text}
	case tokInt:
		v = erlangInt(at, p.next().text)
	case tokFloat:
		v = Value{Kind: Float, Text: p.next().text}
	case tokString:
		var joined strings.Builder
		for p.tok.kind == tokString {
			joined.WriteString(p.next().text)
		}
		v = Value{Kind: String, Text: joined.String()}
	case "-", "+":
		v = p.signed()
	case "[", "{", "#{", "<<", "(":
		v = p.brackets()
	default:
		if p.tok.text != "fun" {
			p.unexpected("a term")
		}
		v = p.fun()
	}
	v.At, v.Erlang = at, true
	return v
}

func erlangInt(at Position, decimal string) Value {
	return Value{At: at, Erlang: true, Kind: Int, Text: decimal, Raw: decimal}
}

func (p *erlangParser) signed() Value {
	sign := p.next()
	if k := p.tok.kind; k != tokInt && k != tokFloat && k != "(" {
		p.unexpected("a number after " + sign.String())
	}
	v := p.term()
	if v.Kind != Int && v.Kind != Float {
		fail(v.At, "expected a number after %v, found %v", sign, v)
	}
	if sign.kind == "-" && v.Text != "0" {
		v.Text = strings.TrimPrefix("-"+v.Text, "--")
	}
	if v.Kind == Int {
		v.Raw = v.Text
	}
	return v
}

// fun reads the name of a function. The settings of OTP's logger contain such names.
func (p *erlangParser) fun() Value {
	text := p.next().text + " "
	text += p.expect(tokAtom, "a module name") + p.expect(":", "':' and a function name")
	text += p.expect(tokAtom, "a function name") + p.expect("/", "'/' and an arity")
	return Value{Kind: Fun, Text: text + p.expect(tokInt, "an arity")}
}

func (p *erlangParser) brackets() (v Value) {
	if len(p.open) == maxErlangDepth {
		fail(p.tok.at, "nested more than %d deep", maxErlangDepth)
	}
	p.open = append(p.open, p.tok)
	switch p.next().kind {
	case "(":
		v = p.term()
		p.expect(")", "')'")
	case "{":
		v.Kind = Tuple
		p.elements("}", func() { v.Items = append(v.Items, p.term()) })
	case "[":
		v.Kind = List
		p.elements("]", func() {
			v.Items = append(v.Items, p.term())
			if p.accept("|") {
				p.tail(&v)
			}
		})
	case "#{":
		v.Kind = Map
		p.elements("}", func() {
			key := p.term()
			p.expect("=>", "'=>'")
			v.Pairs = append(v.Pairs, Pair{key, p.term()})
		})
	case "<<":
		var b []byte
		p.elements(">>", func() { b = p.appendSegment(b) })
		v = Value{Kind: String, binary: true, Text: string(b), Raw: string(b)}
		if !isLegalText(v.Text) { // <<"é">> without /utf8 is Latin-1
			v.Text = fromLatin1(b)
		}
	}
	p.open = p.open[:len(p.open)-1]
	return v
}

// elements reads elements with commas between them, and the closing bracket.
func (p *erlangParser) elements(closing string, element func()) {
	for first := true; !p.accept(closing); first = false {
		if !first && !p.accept(",") {
			p.unexpected("',' or '" + closing + "'")
		}
		element()
	}
}

// tail reads the term after "|". [a|[b]] is the same list as [a,b], and a string is a list too.
func (p *erlangParser) tail(list *Value) {
	tail := p.term()
	if p.tok.kind != "]" {
		p.unexpected("']' after the tail of the list")
	}
	p.count(tail.At, len(tail.Items)+len(tail.Text))
	switch {
	case tail.Kind == List, tail.Kind == ImproperList:
		list.Kind, list.Items = tail.Kind, append(list.Items, tail.Items...)
	case tail.Kind == String && !tail.binary:
		for _, r := range tail.Text {
			list.Items = append(list.Items, erlangInt(tail.At, strconv.Itoa(int(r))))
		}
	default:
		list.Kind, list.Items = ImproperList, append(list.Items, tail)
	}
}

// appendSegment reads a segment of a binary and appends its bytes.
func (p *erlangParser) appendSegment(b []byte) []byte {
	if k := p.tok.kind; k != tokString && k != tokInt && k != "-" && k != "+" && k != "(" {
		p.unexpected("a string or an integer")
	}
	v := p.term()
	if v.Kind != String && v.Kind != Int || v.binary {
		fail(v.At, "expected a string or an integer in a binary, found %v", v)
	}
	size, isUTF8 := p.segmentFormat()
	buffer := bytes.Repeat([]byte{0xFF}, max(size, 1))
	mask := new(big.Int).SetBytes(buffer)
	add := func(n *big.Int) {
		if isUTF8 {
			if n.BitLen() > 31 || !utf8.ValidRune(rune(n.Int64())) {
				fail(v.At, "%s is not a character", Clip(v.Text))
			}
			b = utf8.AppendRune(b, rune(n.Int64()))
			return
		}
		p.count(v.At, size)
		b = append(b, n.And(n, mask).FillBytes(buffer)...) // Erlang drops the higher bytes
	}
	n := new(big.Int)
	if v.Kind == Int {
		n.SetString(v.Text, 10)
		add(n)
		return b
	}
	for _, r := range v.Text {
		add(n.SetInt64(int64(r)))
	}
	return b
}

// segmentFormat reads ":bits" and "/type". size is in bytes, and 0 if the segment has none.
func (p *erlangParser) segmentFormat() (size int, isUTF8 bool) {
	if p.accept(":") {
		t := p.tok
		bits, _ := strconv.Atoi(p.expect(tokInt, "a size in bits"))
		if bits < 8 || bits > maxSegmentBits || bits%8 != 0 {
			fail(t.at, "size of %s bits is not supported, expected a multiple of 8 up to %d", Clip(t.text), maxSegmentBits)
		}
		size = bits / 8
	}
	if p.accept("/") {
		isUTF8 = p.tok.text == "utf8"
		if p.tok.kind != tokAtom || !isUTF8 && p.tok.text != "integer" {
			p.unexpected("utf8 or integer")
		}
		if isUTF8 && size > 0 {
			fail(p.tok.at, "utf8 takes no size")
		}
		p.next()
	}
	return size, isUTF8
}
