package service

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"unicode"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/applying"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// ConfigReply says which nodes use the new specification, and what has changed.
type ConfigReply struct {
	Nodes   []node.Name `json:"nodes"`
	Changed []string    `json:"changed"`
}

// ReloadReply says how a node's files differ from what the node uses. It contains no value from the files,
// except those of the specification.
type ReloadReply struct {
	Plan    string          `json:"plan,omitempty"` // the request that applies these changes must name it; empty: the node reads no files
	Changes []config.Change `json:"changes"`
	Errors  []string        `json:"errors,omitempty"`  // where the files have errors, as FILE:LINE:COL
	Details string          `json:"details,omitempty"` // a file on the node's machine that has this reply with values and messages
	Failure string          `json:"failure,omitempty"` // the changes are applied, but an app did not start again

	Cookie string          `json:"cookie"` // fingerprint of the cookie that is the key of the hashes
	Hashes config.Settings `json:"hashes"` // of the settings that the node used when the request came

	Files *config.Survey `json:"files,omitempty"` // only with a new plan

	// Boot says what would keep the node from booting with its files. Only Details has the real causes. nil: no boot was tried.
	Boot   *applying.Trial `json:"boot,omitempty"`
	Edited string          `json:"edited,omitempty"` // this file of the node differs from its copy of the last applied one
}

// AsideReply lists what a node has set aside.
type AsideReply struct {
	Asides []appdata.Aside `json:"asides,omitempty"`
}

// PageReply says where the node's page is.
type PageReply struct {
	URL string `json:"url"`
}

// LoginReply is the list of logins.
type LoginReply struct {
	Logins access.Logins `json:"logins"`
}

// Codes of errors, with the same numbers as in HTTP.
const (
	CodeBadRequest  = 400
	CodeForbidden   = 403 // the login is not valid
	CodeUnknown     = 404 // unknown app or node
	CodeRefused     = 409 // for example: the app is already started
	CodeTooLarge    = 413 // the reply is too large for the NATS server
	CodeInternal    = 500
	CodeUnavailable = 503 // no quorum, too many requests, or the node is stopping
)

// Error is the reply to a request that the node did not carry out.
type Error struct {
	Code        int                 `json:"code"`
	Description string              `json:"error"`
	Kind        machine.RefusalKind `json:"reason,omitempty"`
}

// Errorf returns an Error without a Kind.
func Errorf(code int, format string, args ...any) *Error {
	return &Error{Code: code, Description: fmt.Sprintf(format, args...)}
}

func (e *Error) Error() string { return e.Description }

// Is makes errors.Is(err, machine.RefuseNotStarted) work in a client as it does in the node.
func (e *Error) Is(target error) bool { return e.Kind != "" && target == e.Kind }

// Code returns the code of the Error in err, or 0.
func Code(err error) int {
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Code
	}
	return 0
}

// refusalCodes lists the refusals whose code is not CodeRefused.
var refusalCodes = map[machine.RefusalKind]int{
	machine.RefuseNotLoaded: CodeUnknown,
	machine.RefuseRemoved:   CodeUnknown,
	machine.RefuseUndefined: CodeUnknown,
	machine.RefuseNoNode:    CodeUnknown,
	machine.RefuseBadType:   CodeBadRequest,
	machine.RefuseNoVerb:    CodeBadRequest,
	machine.RefuseGivenUp:   CodeUnavailable,
}

func errorOf(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	if reason, ok := errors.AsType[machine.RefusalKind](err); ok {
		return &Error{cmp.Or(refusalCodes[reason], CodeRefused), err.Error(), reason}
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return Errorf(CodeUnavailable, "the request was given up: %v", err)
	}
	return Errorf(CodeInternal, "%v", err)
}

// The status of a large cluster does not fit into a NATS message, so a client can ask for
// compressed replies.
const (
	headerAccepts  = "Accept-Encoding"
	headerEncoding = "Content-Encoding"
	gzipMin        = 32 << 10  // bytes; smaller replies are not compressed
	unzippedMax    = 256 << 20 // bytes; limits the memory of a client
)

// encodeReply returns the message for a reply, which must be a JSON object or nil. It adds "schema",
// unless the reply begins with that field.
func encodeReply(reply any, mayZip bool) *nats.Msg {
	msg := nats.NewMsg("")
	switch body, err := json.Marshal(reply); {
	case reply == nil || string(body) == "{}":
		msg.Data = []byte(`{"schema":1}`)
	case err != nil || body[0] != '{':
		return encodeError(fmt.Errorf("can't encode a %T as a JSON object", reply))
	case bytes.HasPrefix(body, []byte(`{"schema":`)):
		msg.Data = body
	default:
		msg.Data = append([]byte(`{"schema":1,`), body[1:]...)
	}
	if mayZip && len(msg.Data) >= gzipMin {
		var zipped bytes.Buffer
		w, _ := gzip.NewWriterLevel(&zipped, gzip.BestSpeed) // a status repeats itself, so more effort gains little
		_, _ = w.Write(msg.Data)                             // a write to a buffer can't fail
		_ = w.Close()
		msg.Data = zipped.Bytes()
		msg.Header.Set(headerEncoding, "gzip")
	}
	return msg
}

// encodeError returns a message with the error in its body and in the headers of NATS services.
func encodeError(err error) *nats.Msg {
	e := *errorOf(err)
	e.Description = headerText(e.Description)
	msg := encodeReply(e, false)
	msg.Header.Set(micro.ErrorHeader, e.Description)
	msg.Header.Set(micro.ErrorCodeHeader, strconv.Itoa(e.Code))
	return msg
}

// headerText shortens a text and removes its line breaks, which would end a header.
func headerText(s string) string {
	const lengthMax = 2048
	s = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, s)
	if len(s) > lengthMax {
		s = strings.ToValidUTF8(s[:lengthMax], "") + "…"
	}
	return cmp.Or(strings.TrimSpace(s), "no reason given")
}

// decodeReply returns the *Error in a message, or decodes the message into reply, which may be nil.
func decodeReply(msg *nats.Msg, reply any) error {
	if msg.Header.Get(micro.ErrorCodeHeader) != "" {
		e := &Error{Code: CodeInternal, Description: msg.Header.Get(micro.ErrorHeader)}
		_ = json.Unmarshal(msg.Data, e) // if there is no body, keep the description from the header
		e.Description = headerText(e.Description)
		return e
	}
	if reply == nil {
		return nil
	}
	if msg.Header.Get(headerEncoding) != "gzip" {
		return json.Unmarshal(msg.Data, reply)
	}
	unzipped, err := gzip.NewReader(bytes.NewReader(msg.Data))
	if err != nil {
		return err
	}
	return json.NewDecoder(io.LimitReader(unzipped, unzippedMax)).Decode(reply)
}
