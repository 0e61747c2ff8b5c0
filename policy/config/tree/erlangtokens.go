package tree

import (
	"math/big"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/regent/regent/internal/lazy"
)

type erlangToken struct {
	at   Position
	kind string // one of the constants below, or the punctuation itself
	text string // decoded; numbers are decimal
}

const (
	tokEOF      = "end of file"
	tokEnd      = "end of term" // a dot before white space
	tokAtom     = "atom"
	tokReserved = "reserved word"
	tokVariable = "variable"
	tokInt      = "integer"
	tokFloat    = "float"
	tokString   = "string"
)

func (t erlangToken) String() string {
	switch t.kind {
	case tokEOF:
		return t.kind
	case tokAtom, tokReserved, tokVariable:
		return t.kind + " " + Clip(t.text)
	case tokInt, tokFloat:
		return "number " + Clip(t.text)
	case tokString:
		return "string " + strconv.Quote(Clip(t.text))
	}
	return "'" + t.text + "'"
}

var (
	reservedWords = strings.Fields(`after and andalso band begin bnot bor bsl bsr bxor case catch cond div
		end fun if let not of or orelse receive rem try when xor`)

	// The scanner takes the first match. Operators are invalid in terms, and are listed for error
	// messages.
	punctuation = strings.Fields(`, [ ] { } ( ) =:= =/= << >> => := #{ ++ -- -> <- || :: == /= =< >=
		| - + : / # . ; = * < > ! ?`)
)

func isSpace(r rune) bool    { return r <= ' ' || r >= 0x80 && r <= 0xA0 }
func isDigit(r rune) bool    { return r >= '0' && r <= '9' }
func isLower(r rune) bool    { return r >= 'a' && r <= 'z' || r >= 'ß' && r <= 'ÿ' && r != '÷' }
func isUpper(r rune) bool    { return r >= 'A' && r <= 'Z' || r >= 'À' && r <= 'Þ' && r != '×' }
func isNameChar(r rune) bool { return isLower(r) || isUpper(r) || isDigit(r) || r == '_' || r == '@' }

// isIllegal reports whether Erlang and YAML forbid r in strings.
func isIllegal(r rune) bool { return !utf8.ValidRune(r) || r == 0xFFFE || r == 0xFFFF }

func isLegalText(s string) bool { return utf8.ValidString(s) && !strings.ContainsFunc(s, isIllegal) }

// scanner splits Erlang source into tokens.
type scanner struct {
	rest string      // the source that is not read yet
	at   Position    // where rest begins
	tok  erlangToken // the current token
}

func (s *scanner) take(n int) string {
	text := s.rest[:n]
	s.rest, s.at = s.rest[n:], s.at.after(text)
	return text
}

func (s *scanner) takeWhile(f func(rune) bool) string {
	return s.take(len(s.rest) - len(strings.TrimLeftFunc(s.rest, f)))
}

func (s *scanner) takeLine() string { return s.takeWhile(func(r rune) bool { return r != '\n' }) }

func (s *scanner) skip(prefix string) bool {
	return strings.HasPrefix(s.rest, prefix) && s.take(len(prefix)) != ""
}

// next returns the current token and moves on to the next one.
func (s *scanner) next() erlangToken {
	current := s.tok
	for s.takeWhile(isSpace); s.skip("%"); s.takeWhile(isSpace) {
		s.takeLine()
	}
	s.tok.at = s.at
	s.tok.kind, s.tok.text = s.scan()
	return current
}

func (s *scanner) scan() (kind, text string) {
	r, size := utf8.DecodeRuneInString(s.rest)
	second, _ := utf8.DecodeRuneInString(s.rest[size:])
	switch {
	case s.rest == "":
		return tokEOF, ""
	case isLower(r):
		if text = s.takeWhile(isNameChar); slices.Contains(reservedWords, text) {
			return tokReserved, text
		}
		return tokAtom, text
	case isUpper(r), r == '_':
		return tokVariable, s.takeWhile(isNameChar)
	case isDigit(r):
		return s.number()
	case s.skip("'"):
		return tokAtom, s.quoted("'", "quoted atom")
	case r == '"':
		return tokString, s.str()
	case s.rest == "$":
		fail(s.at, "'$' without a character")
	case r == '$' && template.MatchString(s.rest):
		fail(s.at, "%s is a variable of a template, and regent expands nothing; expand the file first, for example with envsubst", Clip(template.FindString(s.rest)))
	case s.skip("$"):
		return tokInt, strconv.Itoa(int(s.escapedChar("character after '$'")))
	case r == '.' && (s.rest == "." || second == '%' || isSpace(second)):
		return tokEnd, s.take(1)
	}
	i := slices.IndexFunc(punctuation, s.skip)
	if i < 0 {
		fail(s.tok.at, "illegal character %q", s.char(""))
	}
	return punctuation[i], punctuation[i]
}

// template matches a variable of relx or of a shell.
var template = lazy.Compile(`^\$(\{\w+[^}\n]*\}|[A-Z]\w+)`)

// maxDigits limits integers, because the time to convert one grows with the square of its length.
const maxDigits = 10_000

// number reads 1_000, 16#FF or 1.5e3.
func (s *scanner) number() (kind, text string) {
	source, base := s.rest, 10
	text = s.digits(base)
	if !strings.HasPrefix(s.rest, "#{") && s.skip("#") {
		if base, _ = strconv.Atoi(text); base < 2 || base > 36 {
			fail(s.tok.at, "illegal base %s, expected 2 to 36", Clip(text))
		}
		if text = s.digits(base); text == "" {
			fail(s.tok.at, "no digits of base %d after '#'", base)
		}
	} else if s.digitAt(1, 10) && s.skip(".") {
		text += "." + s.digits(10) + s.exponent()
	}
	if s.takeWhile(isNameChar) != "" {
		fail(s.tok.at, "illegal number %s", Clip(strings.TrimSuffix(source, s.rest)))
	}
	if strings.Contains(text, ".") {
		f, err := strconv.ParseFloat(text, 64)
		if err != nil {
			fail(s.tok.at, "float out of range")
		}
		return tokFloat, formatFloat(f)
	}
	if len(text) > maxDigits {
		fail(s.tok.at, "integer of more than %d digits", maxDigits)
	}
	n, _ := new(big.Int).SetString(text, base)
	return tokInt, n.String()
}

func (s *scanner) exponent() string {
	marks := []string{"e+", "e-", "e", "E+", "E-", "E"}
	i := slices.IndexFunc(marks, s.skip)
	if i < 0 {
		return ""
	}
	if !s.digitAt(0, 10) {
		fail(s.tok.at, "no digits in the exponent")
	}
	return marks[i] + s.digits(10)
}

// digits reads digits, and drops single underscores between them.
func (s *scanner) digits(base int) string {
	n := 0
	for s.digitAt(n, base) || n > 0 && s.digitAt(n+1, base) && s.rest[n] == '_' {
		n++
	}
	return strings.ReplaceAll(s.take(n), "_", "")
}

func (s *scanner) digitAt(i, base int) bool {
	const digits = "0123456789abcdefghijklmnopqrstuvwxyz"
	return i < len(s.rest) && strings.ContainsRune(digits[:base], unicode.ToLower(rune(s.rest[i])))
}

// str reads a string. Three or more quotes at the end of a line open a triple-quoted string (OTP 27).
// Elsewhere, each pair of adjacent quotes is an empty string.
func (s *scanner) str() string {
	quotes := s.takeWhile(func(r rune) bool { return r == '"' })
	afterBlanks := strings.TrimLeft(s.rest, " \t\r")
	switch {
	case len(quotes) >= 3 && strings.HasPrefix(afterBlanks, "\n"):
		return s.tripleQuoted(quotes)
	case len(quotes)%2 == 0:
		return ""
	}
	return s.quoted(`"`, "string")
}

// tripleQuoted reads lines up to the closing quotes, and removes the indentation of these quotes.
func (s *scanner) tripleQuoted(quotes string) string {
	var lines []string
	var indent string
	s.takeLine()
	for {
		if !s.skip("\n") {
			fail(s.tok.at, "triple-quoted string is never closed")
		}
		indent = s.takeWhile(func(r rune) bool { return r == ' ' || r == '\t' })
		if s.skip(quotes) {
			break
		}
		line := []rune(indent)
		for !strings.HasPrefix(s.rest, "\n") {
			line = append(line, s.char("triple-quoted string"))
		}
		lines = append(lines, string(line))
	}
	for i, line := range lines {
		switch {
		case strings.HasPrefix(line, indent):
			lines[i] = line[len(indent):]
		case strings.Trim(line, " \t\r") == "":
			lines[i] = ""
		default:
			fail(s.tok.at, "triple-quoted string: line %d is indented less than the closing quotes", i+1)
		}
	}
	return strings.TrimSuffix(strings.Join(lines, "\n"), "\r")
}

// quoted reads up to the closing quote. The last parameter is the token's name, for errors.
func (s *scanner) quoted(quote, what string) string {
	var b strings.Builder
	for !s.skip(quote) {
		b.WriteRune(s.escapedChar(what))
	}
	return b.String()
}

func (s *scanner) char(what string) rune {
	r, size := utf8.DecodeRuneInString(s.rest)
	switch {
	case size == 0:
		fail(s.tok.at, "%s is never closed", what)
	case r == utf8.RuneError && size == 1:
		fail(s.at, "invalid UTF-8; save the file as UTF-8")
	case isIllegal(r):
		fail(s.at, "illegal character %U", r)
	}
	s.take(size)
	return r
}

var (
	octalEscape = lazy.Compile(`^[0-7]{1,3}`)
	hexEscape   = lazy.Compile(`^([[:xdigit:]]{2}|\{[[:xdigit:]]+\})`)
)

// escapedChar reads a character or an escape sequence.
func (s *scanner) escapedChar(what string) rune {
	at := s.at
	switch {
	case !s.skip(`\`):
		return s.char(what)
	case s.digitAt(0, 8):
		n, _ := strconv.ParseUint(s.take(len(octalEscape.FindString(s.rest))), 8, 32)
		return rune(n)
	case s.skip("x"):
		digits := s.take(len(hexEscape.FindString(s.rest)))
		n, err := strconv.ParseUint(strings.Trim(digits, "{}"), 16, 32)
		if err != nil {
			fail(at, `bad escape, expected \xHH or \x{H…}`)
		}
		if isIllegal(rune(n)) {
			fail(at, "escape of an illegal character %U", n)
		}
		return rune(n)
	case s.skip("^"):
		r := s.char(what)
		if (r < '?' || r > '_') && (r < 'a' || r > 'z') {
			fail(at, `bad control escape \^%c`, r)
		}
		return r & 31
	}
	const letters, meanings = "nrtvbfesd", "\n\r\t\v\b\f\x1b \x7f"
	r := s.char(what)
	if i := strings.IndexRune(letters, r); i >= 0 {
		return rune(meanings[i])
	}
	return r
}
