package kv

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"
)

// A stream gets the first of its sizes that the account allows. These are below the round numbers that limits usually
// have, so that room is left for the other stream: a history that fills the account would stop all renewals.
var (
	bucketSizes  = []int64{-1, 53 << 20, 13 << 20, 6 << 20}
	historySizes = []int64{52 << 20, 4 << 20, 1 << 20}
)

// StorageMin is the least room that one replica of the bucket and of the history needs, in bytes.
const StorageMin = 8 << 20

// Error codes for the limits of an account or a server.
const (
	codeTooManyStreams = 10027
	codeNoStorage      = 10047
	codeBadSettings    = 10052
	codeSizeRequired   = 10113
	codeNoTier         = 10120 // the account has no limits for this number of replicas
	codeStreamTooLarge = 10122
)

// needs has the hint for each limit that can prevent a stream.
var needs = map[jetstream.ErrorCode]string{
	codeTooManyStreams: "regent needs 2 streams. Raise max_streams of this NATS account",
	codeNoStorage:      "regent needs 8 MiB for each replica. Raise max_file of this NATS account, or max_file_store of the servers, or free disk space",
	codeBadSettings:    "regent needs a duplicate window of 2m. Raise jetstream.limits.duplicate_window of the NATS servers",
	codeNoTier:         "regent needs the tier R1, or R3 with three servers. Add one of them to the JetStream limits of this NATS account",
	codeStreamTooLarge: "regent needs 8 MiB for a stream. Raise disk_max_stream_bytes of this NATS account",
}

// create creates a stream. On an external NATS it tries each size in turn.
func (s *Store) create(ctx context.Context, stream stream, config jetstream.StreamConfig, sizes []int64) (err error) {
	for _, config.MaxBytes = range sizes {
		err = stream.create(ctx, config)
		if s.opts.OwnAccount {
			return err
		}
		if !hasCode(err, codeSizeRequired) && !hasCode(err, codeStreamTooLarge) && !hasCode(err, codeNoStorage) {
			break
		}
	}
	if e, ok := errors.AsType[*jetstream.APIError](err); ok && needs[e.ErrorCode] != "" {
		return &hintedError{err, needs[e.ErrorCode]}
	}
	return err
}

// AccountLimits asks JetStream for the limits of the connection's account.
func (s *Store) AccountLimits(ctx context.Context) (info jetstream.AccountInfo, err error) {
	if err = s.records.call(ctx, "INFO", nil, &info); err == nil && info.API.Level < serverLevel {
		err = fmt.Errorf("%w: JetStream has API level %d", ErrOldServer, info.API.Level)
	}
	return info, err
}
