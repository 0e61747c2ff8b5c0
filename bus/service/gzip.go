package service

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"

	"github.com/nats-io/nats.go"
)

// By default a NATS message carries at most 1 MiB, and the status of a large cluster is larger. If
// a request has the header Accept-Encoding: gzip, large replies are compressed and have the header
// Content-Encoding. Other clients get plain text, which people can read.
const (
	headerAccepts  = "Accept-Encoding"
	headerEncoding = "Content-Encoding"
	encodingGzip   = "gzip"
)

// bodyMax limits the memory for a decompressed body, in bytes. The status of the largest cluster is
// far smaller.
const bodyMax = 256 << 20

// gzipFrom is the smallest reply that is compressed, in bytes.
const gzipFrom = 32 << 10

// compress compresses the body of a reply.
func compress(msg *nats.Msg) error {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	if _, err := w.Write(msg.Data); err != nil {
		return fmt.Errorf("compress reply: %w", err)
	}
	if err := w.Close(); err != nil {
		return fmt.Errorf("compress reply: %w", err)
	}
	msg.Data = b.Bytes()
	msg.Header.Set(headerEncoding, encodingGzip)
	return nil
}

// bodyOf returns the decompressed body of a reply.
func bodyOf(msg *nats.Msg) ([]byte, error) {
	if msg.Header.Get(headerEncoding) != encodingGzip {
		return msg.Data, nil
	}
	r, err := gzip.NewReader(bytes.NewReader(msg.Data))
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(r, bodyMax))
}
