package applog

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

// files are the log files of one app. Each byte of the log has a position, and a file is named after the
// position of its first byte. So a reader's position survives rotations and restarts. No file stays open,
// so operators may delete files at any time.
type files struct {
	dir  string
	keep config.Logs
}

type file struct {
	start, end int64
	changed    time.Time
}

func (d files) path(f file) string { return filepath.Join(d.dir, fmt.Sprintf("%016d.log", f.start)) }

// list returns the files, oldest first.
func (d files) list() (all []file, _ error) {
	entries, err := os.ReadDir(d.dir)
	for _, e := range entries {
		start, _ := strconv.ParseInt(strings.TrimSuffix(e.Name(), ".log"), 10, 64)
		if info, err := e.Info(); err == nil && e.Name() == filepath.Base(d.path(file{start: start})) {
			all = append(all, file{start, start + info.Size(), info.ModTime()})
		}
	}
	return all, ignoreMissing(err)
}

func ignoreMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// reserve is how many bytes the logs must leave free on the disk, because the store needs space too. On
// a disk below 1 GiB, they leave a quarter of the disk instead.
const reserve = 256 << 20

// write appends whole lines, and rotates the files.
func (d files) write(text []byte) (written int, _ error) {
	all, err := d.list()
	if err == nil && len(all) == 0 {
		start := time.Now().UnixMicro() // a new log should not reuse the positions of a deleted one
		all, err = []file{{start: start, end: start}}, os.MkdirAll(d.dir, 0o700)
	}
	for err == nil && written < len(text) {
		free, total := diskSpace(d.dir)
		full := free < min(reserve, total/4)
		last, rest := &all[len(all)-1], text[written:]
		room := min(int64(d.keep.Size), total/16) - (last.end - last.start) // a small disk must hold several files
		fits := bytes.LastIndexByte(rest[:min(max(room, 0), int64(len(rest)))], '\n') + 1
		switch {
		case full && len(all) > 1:
			all, err = all[1:], ignoreMissing(os.Remove(d.path(all[0])))
		case full:
			err = fmt.Errorf("the disk of %s is almost full", d.dir)
		case fits == 0 && last.end > last.start:
			all = append(all, file{start: last.end, end: last.end})
		default:
			fits, err = d.append(last, rest[:cmp.Or(fits, bytes.IndexByte(rest, '\n')+1)])
			written += fits
		}
	}
	for ; err == nil && len(all) > d.keep.Files; all = all[1:] {
		err = ignoreMissing(os.Remove(d.path(all[0])))
	}
	return written, err
}

func (d files) append(f *file, text []byte) (int, error) {
	out, err := os.OpenFile(d.path(*f), os.O_RDWR|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return 0, err
	}
	var lastByte [1]byte
	if n, _ := out.ReadAt(lastByte[:], f.end-f.start-1); n == 1 && lastByte[0] != '\n' { // a write was cut off
		n, _ = out.Write(newline)
		f.end += int64(n)
	}
	n, err := out.Write(text)
	f.end += int64(n)
	closeErr := out.Close()
	return n, cmp.Or(err, closeErr)
}

// pageSize is the most bytes of log text that one read returns. It is larger than any line, but a page
// still fits into one NATS message as JSON.
const pageSize = 128 << 10

// read returns the text of a page, and sets all fields of the page except Lines.
func (d files) read(q policy.LogQuery, page *policy.LogPage) ([]byte, error) {
	all, err := d.list()
	if len(all) == 0 {
		return nil, err
	}
	last := all[len(all)-1]
	page.Next, page.End = last.end, last.end
	if q.Tail != nil {
		q.From, err = d.tail(all, *q.Tail)
	} else if q.From > last.end { // somebody has emptied the file
		q.From = last.start
	}
	const slack = 2 * time.Second // the times of files are not exact
	i := slices.IndexFunc(all, func(f file) bool { return f.end > q.From && f.changed.Add(slack).After(q.Since) })
	if i < 0 || err != nil {
		return nil, err
	}
	if 0 < q.From && q.From < all[0].start {
		page.Warning = "lines are missing: their file was deleted before they were read"
	}
	f, from := all[i], max(q.From, all[i].start)
	text, err := d.readAt(f, from, min(from+pageSize, f.end))
	whole := text[:bytes.LastIndexByte(text, '\n')+1]
	switch {
	case len(whole) > 0:
		page.Next = from + int64(len(whole))
	case i == len(all)-1 && len(text) < pageSize: // the last line is not complete yet
		page.Next, page.End = from, from
	default: // skip a damaged part
		page.Next = min(from+pageSize, f.end)
	}
	return whole, err
}

// tail returns the position of the first of the last n lines, or 0 if the log has no more than n lines.
func (d files) tail(all []file, n int) (int64, error) {
	for _, f := range slices.Backward(all) {
		for to := f.end; to > f.start; to -= pageSize {
			from := max(to-pageSize, f.start)
			text, err := d.readAt(f, from, to)
			if err != nil {
				return 0, err
			}
			for i := bytes.LastIndexByte(text, '\n'); i >= 0; i = bytes.LastIndexByte(text[:i], '\n') {
				if n--; n < 0 {
					return from + int64(i) + 1, nil
				}
			}
		}
	}
	return 0, nil
}

// readAt reads a file between two log positions. It returns nothing if a rotation has just deleted the
// file.
func (d files) readAt(f file, from, to int64) ([]byte, error) {
	in, err := os.Open(d.path(f))
	if err != nil {
		return nil, ignoreMissing(err)
	}
	defer func() { _ = in.Close() }()
	return io.ReadAll(io.NewSectionReader(in, from-f.start, to-from))
}
