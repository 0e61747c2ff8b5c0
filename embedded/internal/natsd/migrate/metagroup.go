package migrate

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klauspost/compress/s2"
	"github.com/minio/highwayhash"

	"github.com/regent/regent/internal/host/disk"
)

// This file reads the files of nats-server 2.15.2, which the first release had. So it never changes with nats-server.
// It leaves damaged data as it is: a new checksum would hide the damage, and raft gets a good copy from other voters.

const (
	metaGroup = "_meta_"
	sumSize   = highwayhash.Size64

	recordHead   = 22 // length (4 bytes), sequence (8), time (8), length of the subject (2)
	appendHead   = 42 // leader, term, commit, previous term, previous index (8 bytes each), number of entries (2)
	snapshotHead = 20 // term (8 bytes), index (8), length of the list of peers (4)

	entryNormal, entrySnapshot = 0, 6 // types of raft entries
	opCompressedConsumer       = 9    // first byte of a normal entry whose JSON is compressed
)

var le = binary.LittleEndian

// convertMetaGroup rewrites the snapshots and the log of the meta group. A single voter has neither.
func (s Store) convertMetaGroup(dir string) error {
	// The index has the sizes of the log's files. nats-server makes a new one.
	if err := os.Remove(filepath.Join(dir, "msgs", "index.db")); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return cmp.Or(
		rewrite(dir, "snapshots/snap.*[0-9]", func(_ string, data []byte) ([]byte, error) { return s.convertSnapshot(data) }),
		rewrite(dir, "msgs/*.blk", s.convertBlock))
}

// rewrite replaces each file that matches the pattern, so that a crash leaves the old or the new one.
func rewrite(dir, pattern string, convert func(name string, data []byte) ([]byte, error)) error {
	files, _ := fs.Glob(os.DirFS(dir), pattern) // the pattern is valid
	for _, file := range files {
		path := filepath.Join(dir, file)
		data, err := os.ReadFile(path)
		if err == nil {
			data, err = convert(filepath.Base(path), data)
		}
		if err == nil {
			err = disk.Write(path, data, disk.Options{Temporary: filepath.Join(dir, "converted")})
		}
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	return nil
}

func checksum(key string, parts ...[]byte) []byte {
	hashKey := sha256.Sum256([]byte(key))
	return le.AppendUint64(nil, highwayhash.Sum64(slices.Concat(parts...), hashKey[:]))
}

func (s Store) convertSnapshot(data []byte) ([]byte, error) {
	end := len(data) - sumSize
	if end < snapshotHead || !bytes.Equal(data[end:], checksum(metaGroup, data[:end])) {
		return data, nil
	}
	begin := snapshotHead + int(le.Uint32(data[16:]))
	streams, err := s.convertStreams(data[begin:end])
	return slices.Concat(data[:begin], streams, checksum(metaGroup, data[:begin], streams)), err
}

// records splits a block of a stream or of a raft log into its records. It ends before a record that is cut off.
func records(block []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for len(block) >= recordHead {
			size := int(le.Uint32(block) &^ (1 << 31)) // that bit says that the message has headers
			if size < recordHead+sumSize || size > len(block) || !yield(block[:size]) {
				return
			}
			block = block[size:]
		}
	}
}

// lastWrite returns the time of a stream's newest message, in Unix nanoseconds.
func lastWrite(streamDir string) (last uint64) {
	files, _ := fs.Glob(os.DirFS(streamDir), "msgs/*.blk") // the pattern is valid
	for _, file := range files {
		block, _ := os.ReadFile(filepath.Join(streamDir, file))
		for r := range records(block) {
			last = max(last, le.Uint64(r[12:]))
		}
	}
	return last
}

// convertBlock converts one file of the raft log. Its records have neither a subject nor headers.
func (s Store) convertBlock(name string, block []byte) (out []byte, _ error) {
	key, read := metaGroup+"-"+strings.TrimSuffix(name, ".blk"), 0
	for r := range records(block) {
		read += len(r)
		seqAndTime, body := r[4:20], r[recordHead:len(r)-sumSize]
		removed := le.Uint64(seqAndTime)>>62 != 0
		if removed || len(body) < appendHead || !bytes.HasSuffix(r, checksum(key, seqAndTime, body)) {
			out = append(out, r...)
			continue
		}
		body, err := s.convertEntries(body)
		if err != nil {
			return nil, err
		}
		out = le.AppendUint32(out, uint32(recordHead+len(body)+sumSize))
		out = append(out, slices.Concat(r[4:recordHead], body, checksum(key, seqAndTime, body))...)
	}
	return append(out, block[read:]...), nil
}

// convertEntries converts the entries of one record of the raft log.
func (s Store) convertEntries(body []byte) (_ []byte, err error) {
	out, rest := slices.Clone(body[:appendHead]), body[appendHead:]
	for range le.Uint16(body[appendHead-2:]) {
		end := 4 + int(le.Uint32(rest))
		kind, data := rest[4], rest[5:end]
		switch kind {
		case entryNormal:
			data, err = s.convertOperation(data)
		case entrySnapshot:
			data, err = s.convertStreams(data)
		}
		if err != nil {
			return nil, err
		}
		out = append(append(le.AppendUint32(out, uint32(1+len(data))), kind), data...)
		rest = rest[end:]
	}
	return append(out, rest...), nil
}

// convertOperation converts the creation, change or removal of a stream or a consumer.
func (s Store) convertOperation(data []byte) ([]byte, error) {
	if data[0] != opCompressedConsumer {
		text, err := s.convertAssignment(data[1:])
		return slices.Concat(data[:1], text), err
	}
	text, err := io.ReadAll(s2.NewReader(bytes.NewReader(data[1:])))
	if err == nil {
		text, err = s.convertAssignment(text)
	}
	if err != nil {
		return nil, err
	}
	out := bytes.NewBuffer([]byte{opCompressedConsumer})
	w := s2.NewWriter(out)
	_, _ = w.Write(text) // Close returns the error
	err = w.Close()
	return out.Bytes(), err
}

// convertStreams converts the list of all streams with their consumers.
func (s Store) convertStreams(data []byte) ([]byte, error) {
	if len(data) == 0 {
		return nil, nil
	}
	var streams []json.RawMessage
	text, err := s2.Decode(nil, data)
	if err == nil {
		err = json.Unmarshal(text, &streams)
	}
	for i := 0; i < len(streams) && err == nil; i++ {
		streams[i], err = s.convertAssignment(streams[i])
	}
	if err == nil {
		text, err = json.Marshal(streams)
	}
	return s2.Encode(nil, text), err
}

// convertAssignment converts the JSON that describes a stream or a consumer.
func (s Store) convertAssignment(text []byte) ([]byte, error) {
	var assignment struct{ Stream json.RawMessage } // a consumer has the stream's name here, a stream its settings
	var stream struct{ Name string }
	err := json.Unmarshal(text, &assignment)
	if err == nil && json.Unmarshal(assignment.Stream, &stream.Name) != nil {
		err = json.Unmarshal(assignment.Stream, &stream)
	}
	return []byte(strings.NewReplacer(
		`"`+s.From.Cluster+`"`, `"`+s.accountOf(stream.Name)+`"`,
		`"`+s.From.System+`"`, `"`+s.To.System+`"`,
		`"storage":"memory"`, `"storage":"file"`, // an app's account has no streams in memory
	).Replace(string(text))), err
}
