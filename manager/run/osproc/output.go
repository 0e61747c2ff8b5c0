package osproc

import (
	"bufio"
	"errors"
	"io"
	"strings"
)

// Stream is the output stream of a line.
type Stream string

// The output streams of a process.
const (
	Stdout Stream = "stdout"
	Stderr Stream = "stderr"
)

// Line is one line of a process's output, without the newline.
type Line struct {
	Stream Stream
	Text   string
}

// lineMax is the length in bytes at which a line is cut into several. Otherwise output without
// newlines would never appear and could fill the memory.
const lineMax = 16 << 10

// copyLines calls emit for each line of r until r ends or fails. The last line need not end with a
// newline.
func copyLines(r io.Reader, stream Stream, emit func(Line)) {
	b := bufio.NewReaderSize(r, lineMax)
	for cut := false; ; {
		part, err := b.ReadSlice('\n')
		text := strings.TrimSuffix(strings.TrimSuffix(string(part), "\n"), "\r")
		if text != "" || err == nil && !cut {
			emit(Line{Stream: stream, Text: text})
		}
		cut = errors.Is(err, bufio.ErrBufferFull)
		if err != nil && !cut {
			return
		}
	}
}
