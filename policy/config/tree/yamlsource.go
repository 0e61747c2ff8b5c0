package tree

// This file rewrites valid YAML 1.2 that the library would refuse or misread, and explains the library's errors.

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/regent/regent/internal/lazy"
)

// maxReread limits the bytes that are parsed again after repairs.
const maxReread = 8 << 20

// mask moves a character into a private plane of Unicode, where the library takes it for a letter.
const mask = 0x100000

var (
	header       = lazy.Compile(`^(?:[ \t]*(?:#.*)?\n|%.*\n)*`)
	directive    = lazy.Compile(`(?m)^%`)
	dashInFlow   = lazy.Compile(`[\s\[,]-[,\]}]`) // [cat, -]
	oddCharacter = lazy.Compile(`[\x00-\x08\x0b-\x1f\x7f-\x9f\x{2028}\x{2029}\x{fffe}\x{ffff}]`)
	surrogates   = lazy.Compile(`(?i)^(d[89ab][[:xdigit:]]{2})\\u(d[c-f][[:xdigit:]]{2})`) // after \u
	afterBareTag = lazy.Compile(`[-:] +! .*$`)
	cronFields   = lazy.Compile(`(\*/\d+[ \t]+)+$`)
	keyAndValue  = lazy.Compile(`^[^:\n]+:([^/]|$)`)
	plainStart   = lazy.Compile(`^\?[^\s,\[\]{}]`)
	blockEntry   = lazy.Compile(`^[ \t]*([-?:]|[^\s\[{#].*:)(\s|$)`)
	openKey      = lazy.Compile(`(?m:^)[^#\n]*:\s*(#.*\n\s*)*$`) // the text ends before the value of a key
)

type yamlSource struct {
	file, text string
	masked     bool
	reread     int
	warnings   []Error

	hasCurlyQuote bool
}

func newYAMLSource(file string, src []byte) *yamlSource {
	s := &yamlSource{file: file}
	text := strings.ReplaceAll(string(PlainText(src)), "\r", "\n")
	marks := 0
	for i, r := range text {
		if r == utf8.RuneError && !strings.HasPrefix(text[i:], string(utf8.RuneError)) {
			fail(Position{file, 1, 1}.after(text[:i]), "invalid UTF-8, as in Latin-1 or Windows-1252; save the file as UTF-8")
		}
		if strings.ContainsRune("\n,:[{&*!?", r) || strings.HasPrefix(text[i:], "- ") {
			if marks++; marks > maxValues { // the library has no limit on its memory
				fail(Position{file, 1, 1}.after(text[:i]), "more than %d keys, values and lines", maxValues)
			}
		}
	}
	s.warnings = lookalikeWarnings(file, text)
	head := header.FindString(text)
	text = directive.ReplaceAllString(head, "#") + text[len(head):]
	for range 2 { // in [-, -] the matches overlap
		text = dashInFlow.ReplaceAllStringFunc(text, func(m string) string { return m[:1] + s.mask("-") + m[2:] })
	}
	s.text = oddCharacter.ReplaceAllStringFunc(text, s.mask)
	return s
}

func (s *yamlSource) mask(text string) string {
	s.masked = true
	return strings.Map(func(r rune) rune { return r + mask }, text)
}

// scalarText returns the text of a scalar, without masks.
func (s *yamlSource) scalarText(n *yaml.Node) string {
	text := strings.Map(func(r rune) rune {
		if s.masked && r >= mask {
			return r - mask
		}
		return r
	}, n.Value)
	if !isLegalText(text) {
		fail(s.at(n), "illegal character; save the file as UTF-8")
	}
	return text
}

func (s *yamlSource) at(n *yaml.Node) Position { return Position{s.file, n.Line, n.Column} }

// cut splits the text at a position.
func (s *yamlSource) cut(at Position) (before, after string) {
	p := Position{s.file, 1, 1}
	for i, r := range s.text {
		if p == at {
			return s.text[:i], s.text[i:]
		}
		p = p.after(string(r))
	}
	return s.text, ""
}

// replace sets the text for the next attempt.
func (s *yamlSource) replace(at Position, text string) {
	s.text = text
	s.reread += len(text)
	if s.reread > maxReread {
		fail(at, "too much unusual syntax for a file of this size")
	}
}

const (
	needsQuotes     = "YAML needs quotes around this text"
	starNeedsQuotes = `a text that begins with '*' needs quotes, as in "*/5 * * * *"`
	colonNoSpace    = "YAML needs a space after this colon"
	bareTag         = `YAML takes a ! without quotes for a tag, and drops it; put the text in quotes, such as "!" or "! test -e FILE"`
)

// repairSyntax changes valid YAML so that the library gets past this error. Otherwise it fails with the cause.
func (s *yamlSource) repairSyntax(err error) {
	e, ok := errors.AsType[*yaml.LoadError](err)
	if !ok {
		fail(Position{File: s.file}, "%v", err)
	}
	at, begin := Position{s.file, e.Mark.Line, e.Mark.Column}, Position{s.file, e.ContextMark.Line, e.ContextMark.Column}
	before, after := s.cut(at)
	outer, inner := s.cut(begin)
	next, size := utf8.DecodeRuneInString(after)
	says := func(part string) bool { return strings.Contains(e.ContextMsg+" "+e.Message, part) }
	afterIndentation := strings.HasSuffix(before, " ") && strings.HasSuffix(strings.TrimRight(before, " "), "\n")
	switch pair := surrogates.FindStringSubmatch(after); {
	case says("Unicode character escape") && pair != nil: // as JSON writes a character above U+FFFF
		high, _ := strconv.ParseUint(pair[1], 16, 16)
		low, _ := strconv.ParseUint(pair[2], 16, 16)
		s.replace(at, fmt.Sprintf("%sU%08X%s", before[:len(before)-1], utf16.DecodeRune(rune(high), rune(low)), after[len(pair[0]):]))
	case says("alphabetic or numeric") && next >= utf8.RuneSelf && size > 1: // in the name of an anchor
		s.replace(at, fmt.Sprintf("%s_%x_%s", before, next, after[size:]))
	case next == '?' && strings.HasSuffix(before, ": ") && plainStart.MatchString(after): // {glob: ?x}
		s.replace(at, before+s.mask("?")+after[1:])
	case afterIndentation && next == '\t' && !blockEntry.MatchString(after) && says("block scalar"): // the text begins with a tab
		s.replace(at, before+s.mask("\t")+after[1:])
	case afterIndentation && next == '\t' && !blockEntry.MatchString(after): // the tab only separates a value
		s.replace(at, before+after[1:])
	case says("scanning an alias"):
		begin.Column -= len(cronFields.FindString(outer)) // the library takes */5 for an alias, and fails only at the next *
		fail(begin, starNeedsQuotes)
	case says("unknown anchor") && strings.HasPrefix(after, "*/"):
		fail(at, starNeedsQuotes)
	case says("unknown anchor") && strings.ContainsAny(e.Message, ".*"): // a pattern
		fail(at, `a text that begins with '*' needs quotes, as in "*.log"`)
	case says("comment without"):
		fail(at, "YAML needs a space before a comment")
	case says("flow mapping") && strings.HasSuffix(before, ":") && size > 0:
		fail(at, colonNoSpace)
	case (next == ',' || next == '?') && (strings.HasSuffix(before, ": ") || strings.HasSuffix(before, "- ")),
		says("cannot start any token") && strings.ContainsRune("%>|", next):
		fail(at, needsQuotes)
	case says("simple key") && openKey.MatchString(outer):
		fail(begin, "expected a key with a colon and a space. If this is the value of the key before it, YAML needs it indented")
	case says("mapping values") && strings.Count(before, "{") > strings.Count(before, "}"):
		fail(at, "YAML needs a line within braces indented")
	case says("simple key"):
		fail(begin, "expected a key with a colon and a space")
	case afterIndentation && next == '\t':
		fail(at, "this tab does not count as indentation; YAML needs spaces")
	case next == '\t':
		fail(at, "the line is indented with a tab; YAML needs spaces")
	case says(" tag"):
		fail(begin, bareTag)
	case says("block ") && afterBareTag.MatchString(before):
		fail(at, bareTag)
	case says("max depth"):
		fail(at, "nested more than %d deep", maxYAMLDepth)
	case says("flow node") && size == 0:
		fail(at, "unexpected end of file: a bracket is never closed")
	case says("flow node"):
		fail(at, "unexpected %q, expected a value", next)
	case says("quoted scalar") && size == 0:
		fail(begin, "the quote is never closed")
	case says("a flow "):
		fail(begin, "'%.1s' is never closed: %s at %s", inner, e.Message, at.lineColumn())
	case says("block "), says("mapping values"), says("document start"):
		fail(at, "%s; check the indentation, or put the value in quotes", e.Message)
	case says("cannot start any token"):
		fail(at, "a text that begins with %q needs quotes", next)
	default:
		fail(at, "%s", strings.TrimSpace(e.Message+" "+e.ContextMsg))
	}
}

// checkColon refuses {max:3} and [host:]. To YAML these are a key without a value, which nobody means.
func (s *yamlSource) checkColon(mapping, key, value *yaml.Node) {
	if mapping.Style != yaml.FlowStyle || !isPlain(key) || key.Anchor != "" {
		return
	}
	name, _, _ := strings.Cut(key.Value, ":")
	switch {
	case isOmitted(value) && s.at(key) == s.at(mapping): // a pair without braces
		_, after := s.cut(s.at(key))
		if strings.HasPrefix(after, key.Value+":,") || strings.HasPrefix(after, key.Value+":]") {
			fail(s.at(key), needsQuotes)
		}
		s.replace(s.at(key), s.text) // only counts the time of cut
	case isOmitted(value) && keyAndValue.MatchString(key.Value), strings.Contains(key.Value, `:"`):
		fail(s.at(key).after(name), colonNoSpace)
	}
}
