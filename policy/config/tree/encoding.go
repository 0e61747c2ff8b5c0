package tree

import (
	"bytes"
	"unicode/utf16"
	"unicode/utf8"
)

// PlainText undoes what editors do to a file: UTF-16 or UTF-32, a byte order mark, and the line ends of other systems.
// As in YAML, the first character tells the encoding. It is a byte order mark or ASCII.
func PlainText(src []byte) []byte {
	for _, shifts := range [][]int{{0, 8, 16, 24}, {24, 16, 8, 0}, {0, 8}, {8, 0}} {
		unit := func(i int) (r rune) {
			for j, shift := range shifts {
				r |= rune(src[i+j]) << shift
			}
			return r
		}
		width := len(shifts)
		if len(src) < width || unit(0) != '\ufeff' && (unit(0) <= 0 || unit(0) >= utf8.RuneSelf) {
			continue
		}
		var text []byte
		for i := 0; i+width <= len(src); i += width {
			r := unit(i)
			if utf16.IsSurrogate(r) && i+2*width <= len(src) {
				i += width
				r = utf16.DecodeRune(r, unit(i))
			}
			text = utf8.AppendRune(text, r)
		}
		src = text
		break
	}
	src = bytes.ReplaceAll(bytes.TrimPrefix(src, []byte("\ufeff")), []byte("\r\n"), []byte("\n"))
	if !bytes.Contains(src, []byte("\n")) {
		src = bytes.ReplaceAll(src, []byte("\r"), []byte("\n"))
	}
	return src
}
