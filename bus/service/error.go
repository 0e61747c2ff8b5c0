package service

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/regent/regent/policy/machine"
)

// Codes of errors, with the same numbers as in HTTP.
const (
	CodeBadRequest  = 400
	CodeForbidden   = 403 // the login is not valid
	CodeUnknown     = 404 // unknown app or node
	CodeRefused     = 409 // refused by a rule of OTP
	CodeTooLarge    = 413 // the reply is too large for the NATS server
	CodeInternal    = 500
	CodeUnavailable = 503 // no quorum, too many requests, or the node is stopping
)

// Error is an error in a reply. Control returns an *Error to choose the code. Client returns it to
// its caller.
type Error struct {
	Code        int
	Description string // one line
}

func (e *Error) Error() string { return e.Description }

func badRequest(why string) *Error { return &Error{CodeBadRequest, why} }

func tooLarge(size int, most int64, compressed bool) *Error {
	help := "ask with the header " + headerAccepts + ": " + encodingGzip
	if compressed {
		help = "it was compressed; an external NATS carries more if its max_payload is raised"
	}
	return &Error{CodeTooLarge, fmt.Sprintf("the reply has %d bytes, and the NATS server carries at most %d; %s", size, most, help)}
}

// errorOf converts an error of Control to an *Error.
func errorOf(err error) *Error {
	if e, ok := errors.AsType[*Error](err); ok {
		return e
	}
	if r, ok := errors.AsType[*machine.Refusal](err); ok {
		return &Error{refusalCode(r.Kind), r.Error()}
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return &Error{CodeUnavailable, "given up: " + err.Error()}
	}
	return &Error{CodeInternal, err.Error()}
}

func refusalCode(k machine.RefusalKind) int {
	switch k {
	case machine.RefuseNotLoaded, machine.RefuseUndefined:
		return CodeUnknown
	case machine.RefuseBadType, machine.RefuseNoVerb:
		return CodeBadRequest
	case machine.RefuseGivenUp:
		return CodeUnavailable
	}
	return CodeRefused
}

// errorReply returns a reply with the error in the headers, for programs, and in the body, for
// people who use "nats request".
func errorReply(subject string, e *Error) *nats.Msg {
	description := oneLine(e.Description)
	msg := nats.NewMsg(subject)
	msg.Header.Set(micro.ErrorHeader, description)
	msg.Header.Set(micro.ErrorCodeHeader, strconv.Itoa(e.Code))
	// Numbers and text can always be encoded.
	msg.Data, _ = json.Marshal(struct {
		Schema int    `json:"schema"`
		Code   int    `json:"code"`
		Error  string `json:"error"`
	}{Schema, e.Code, description})
	return msg
}

// descriptionMax limits the length of an error text in a header.
const descriptionMax = 2048 // bytes

// oneLine makes a text fit for a header: a header ends at the first line break.
func oneLine(s string) string {
	s = strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(s, "\uFFFD"))
	if len(s) > descriptionMax {
		s = strings.ToValidUTF8(s[:descriptionMax], "") + "…"
	}
	if s = strings.TrimSpace(s); s == "" {
		return "no reason given"
	}
	return s
}

// replyError returns the error in a reply, or nil.
func replyError(msg *nats.Msg) error {
	description := msg.Header.Get(micro.ErrorHeader)
	text := msg.Header.Get(micro.ErrorCodeHeader)
	if description == "" && text == "" {
		return nil
	}
	code, err := strconv.Atoi(text)
	if err != nil {
		code = CodeInternal
	}
	return &Error{code, oneLine(description)}
}
