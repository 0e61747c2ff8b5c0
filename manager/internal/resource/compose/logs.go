package compose

import (
	"bufio"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"time"
)

// Log copies the output of one container. Unlike "compose logs", it can go on after a restart of the daemon.
type Log struct {
	Container
	Stdout, Stderr io.Writer
	last           time.Time
}

// Copy writes the new lines behind the name of the service. It returns when the container does not run, or the daemon ends.
func (l *Log) Copy(ctx context.Context, d Daemon) {
	path := "/containers/" + l.ID + "/logs?stdout=1&stderr=1&timestamps=1&follow=1"
	if !l.last.IsZero() {
		path += "&since=" + stamp(l.last.Add(1))
	}
	body, err := d.request(ctx, "GET", path, "")
	if err != nil {
		return
	}
	defer func() { _ = body.Close() }()
	for stream := bufio.NewReaderSize(body, 64<<10); ; {
		entry, to := l.next(stream)
		if len(entry) == 0 {
			return
		}
		line := strings.TrimRight(string(entry), "\r\n")
		first, rest, _ := strings.Cut(line, " ")
		if at, err := time.Parse(time.RFC3339Nano, first); err == nil {
			if line = rest; at.After(l.last) {
				l.last = at
			}
		}
		_, _ = fmt.Fprintf(to, "%s | %s\n", l.Labels.Service, line)
	}
}

// next returns no entry at the end. Without a terminal, a header gives the stream and the length of each entry.
func (l *Log) next(stream *bufio.Reader) (entry []byte, to io.Writer) {
	var header [8]byte
	if l.Tty {
		entry, _ = stream.ReadSlice('\n')
	} else if _, err := io.ReadFull(stream, header[:]); err == nil {
		entry, _ = io.ReadAll(io.LimitReader(stream, int64(binary.BigEndian.Uint32(header[4:]))))
	}
	if header[0] > 1 {
		return entry, l.Stderr
	}
	return entry, l.Stdout
}
