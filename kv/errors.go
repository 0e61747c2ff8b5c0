package kv

import (
	"errors"
	"fmt"
	"slices"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/policy"
)

// Callers use these errors to tell failures apart.
var (
	// ErrNoAnswer means that the request may have been applied, or may be applied later.
	ErrNoAnswer = withHint("no answer from JetStream",
		"check that a majority of the JetStream servers run, and that this login may use $JS.API.>")
	ErrNoRights = withHint("permission denied by the NATS server",
		"give this NATS user all rights in an account that only this cluster uses (regent cookie creds --stanza prints one), or at least the rights that docs/nats.md lists")
	ErrOldServer = withHint("NATS server is too old",
		fmt.Sprintf("upgrade the NATS servers to 2.%d.0 or later", serverMinor))
	ErrNoJetStream = withHint("JetStream is not available",
		"start the NATS servers with JetStream (jetstream {} in the configuration, or -js), and enable it for this account. Behind a leaf node, give its domain with --js-domain")
	ErrForeignBucket = withHint("bucket has other settings",
		"does the bucket belong to this cluster? Then correct its settings with nats stream edit. Otherwise choose another --cluster name")
	ErrOverlap = withHint("another stream of this account has these subjects",
		"find that stream with nats stream ls --subject, and take regent.> and $KV.> out of its subjects. Or give the cluster its own account")
	ErrOtherCookie = withHint("bucket belongs to a cluster with another cookie",
		"use this cluster's cookie, or choose another --cluster name")
	ErrTooFewServers = withHint("not enough JetStream servers for the replicas",
		"start the JetStream servers that are down. There must be as many servers as replicas")
	ErrNoSpace = withHint("JetStream has no room left",
		"free disk space on the servers, or raise the limits of JetStream or of this account")
	ErrNoQuorum = withHint("JetStream has no leader",
		"start the voters that are down. A majority of all voters must run and reach one another")
	ErrDisconnected = withHint("not connected to NATS",
		"check that the NATS servers run and can be reached from here")
	ErrNoBucket = withHint("bucket does not exist",
		"start a node of this cluster: the first one makes the bucket")
	ErrTooLarge = withHint("value is too large",
		"the value must be smaller")

	ErrNewer    = errors.New(policy.ByNewer)
	ErrRejected = errors.New("refused by JetStream")
	ErrNoRecord = errors.New("the record to write is missing or does not match its key")

	errNotFound = errors.New("not found")
	errInUse    = errors.New("stream name already in use")
	errConflict = errors.New("the record has changed since it was read")
	errBusy     = fmt.Errorf("%w: another write of the key is in progress", ErrNoAnswer)
	errStale    = fmt.Errorf("%w: refused by a leader that has not seen this version of the record", ErrNoAnswer)
	errUnclear  = fmt.Errorf("%w: reply not understood", ErrNoAnswer)
)

// Error codes of the JetStream API (errors.json of nats-server 2.15).
var apiErrors = map[jetstream.ErrorCode]error{
	10005: ErrTooFewServers, // no suitable peers for placement
	10008: ErrNoQuorum,      // JetStream system temporarily unavailable
	10009: ErrNoQuorum,      // JetStream cluster can not handle request
	10023: ErrNoSpace,       // insufficient resources
	10028: ErrNoSpace,       // insufficient memory
	10035: ErrNoJetStream,   // account not found
	10014: errNotFound,      // consumer not found
	10037: errNotFound,      // no message found
	10039: ErrNoJetStream,   // not enabled for account
	10047: ErrNoSpace,       // insufficient storage
	10054: ErrTooLarge,      // message size exceeds maximum allowed
	10058: errInUse,         // stream name in use with a different configuration
	10059: ErrNoBucket,      // stream not found
	10065: ErrOverlap,       // subjects overlap with an existing stream
	10071: errConflict,      // wrong last sequence: N
	10074: ErrTooFewServers,
	10076: ErrNoJetStream, // not enabled
	10118: ErrNoQuorum,    // stream is offline
	10158: errBusy,        // duplicate message id is in progress
	10164: errBusy,        // wrong last sequence, without a number: another write is in progress
}

// Error codes that need special treatment.
const (
	codeNoPlacement  = 10005 // after a step down: the preferred server leads already, or has no replica
	codeStoreFailed  = 10049 // the server could not create the stream's directory
	codeNotClustered = 10074 // a server without a cluster refuses several replicas
)

func hasCode(err error, code jetstream.ErrorCode) bool {
	return errors.Is(err, &jetstream.APIError{ErrorCode: code})
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// wrap prefixes err with a message. It returns nil if err is nil.
func wrap(err error, format string, args ...any) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), err)
}

type hintedError struct {
	error
	hint string
}

func (e *hintedError) Unwrap() error { return e.error }

func withHint(text, hint string) error { return &hintedError{errors.New(text), hint} }

// Hint returns a line that says what to do about err, or "". If err has several causes, the hint is
// about the first one.
func Hint(err error) string {
	if errors.Is(err, ErrNoRights) {
		err = ErrNoRights // no other advice helps while rights are missing
	}
	if e, ok := errors.AsType[*hintedError](err); ok {
		return e.hint
	}
	return ""
}
