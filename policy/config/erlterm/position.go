package erlterm

import (
	"bytes"
	"fmt"
	"unicode/utf8"
)

// Position is a position in a source. Line and Column count from 1, Column in characters.
type Position struct{ Line, Column int }

func (p Position) String() string { return fmt.Sprintf("%d:%d", p.Line, p.Column) }

// Error is an error in a source, with its position.
type Error struct {
	Position
	Offset  int // in bytes
	Message string
}

func (e *Error) Error() string { return e.Position.String() + ": " + e.Message }

// File is a parsed source.
type File struct {
	Terms []Term
	src   []byte // source as UTF-8

	offset int // offset of at; see Position
	at     Position
}

// Position returns the line and column of an offset. It continues from the last result. So it is
// fast if you ask for the terms in their order.
func (f *File) Position(offset int) Position {
	offset = min(offset, len(f.src))
	if f.at.Line == 0 || offset < f.offset {
		f.offset, f.at = offset, position(f.src, offset)
		return f.at
	}
	p := position(f.src[f.offset:], offset-f.offset)
	if p.Line == 1 {
		p.Column += f.at.Column - 1
	}
	p.Line += f.at.Line - 1
	f.offset, f.at = offset, p
	return p
}

func position(src []byte, offset int) Position {
	before := src[:min(max(offset, 0), len(src))]
	line := bytes.LastIndexByte(before, '\n') + 1
	return Position{
		Line:   bytes.Count(before, []byte{'\n'}) + 1,
		Column: utf8.RuneCount(before[line:]) + 1,
	}
}

// decode converts a source with a latin-1 coding comment to UTF-8. Columns stay the same.
func decode(src []byte) []byte {
	if !latin1(src) {
		return src
	}
	out := make([]byte, 0, len(src)+len(src)/8)
	for _, b := range src {
		out = utf8.AppendRune(out, rune(b))
	}
	return out
}

// latin1 looks for "coding: latin-1" in a comment in the first two lines (OTP:
// epp:read_encoding/1).
func latin1(src []byte) bool {
	for range 2 {
		var line []byte
		line, src, _ = bytes.Cut(src, []byte{'\n'})
		_, comment, found := bytes.Cut(line, []byte{'%'})
		if !found {
			continue
		}
		_, value, found := bytes.Cut(bytes.ToLower(comment), []byte("coding"))
		if !found {
			continue
		}
		value = bytes.TrimLeft(value, " \t")
		if len(value) == 0 || value[0] != ':' && value[0] != '=' {
			continue
		}
		return bytes.HasPrefix(bytes.TrimLeft(value[1:], " \t"), []byte("latin-1"))
	}
	return false
}
