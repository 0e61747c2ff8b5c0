package tree

import (
	"bytes"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// PlainText undoes what editors do to a file: a byte order mark, UTF-16 after such a mark, and the line ends of other systems.
func PlainText(src []byte) []byte {
	src, _, _ = transform.Bytes(unicode.BOMOverride(transform.Nop), src) // can't fail: broken UTF-16 becomes U+FFFD
	src = bytes.ReplaceAll(src, []byte("\r\n"), []byte("\n"))
	if !bytes.Contains(src, []byte("\n")) {
		src = bytes.ReplaceAll(src, []byte("\r"), []byte("\n"))
	}
	return src
}

// RefuseZeroBytes checks the result of PlainText. Erlang's syntax would take zero bytes for spaces.
func RefuseZeroBytes(file string, text []byte) *Error {
	before, _, found := bytes.Cut(text, []byte{0})
	if !found {
		return nil
	}
	return &Error{Position{file, 1, 1}.after(string(before)), "zero byte, as in UTF-32 or in UTF-16 without a byte order mark; save the file as UTF-8"}
}
