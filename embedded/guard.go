package embedded

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"unsafe"

	"github.com/nats-io/nats-server/v2/server"
)

// nats-server 2.15 sends some subjects to other servers without checking them: the name of a
// mirror, or subjects from a backup. A line break in such a subject lets an app write its own lines
// to that server, in the name of any account. Permissions can't prevent that, because an app can
// make the server send a request for it. So regent puts a check before each handler of the
// JetStream API. nats-server has no option for that either.

// apiHandler is the unexported type of those handlers.
type apiHandler func(sub, client unsafe.Pointer, in *server.Account, subject, reply string, msg []byte)

//go:linkname requestInfo github.com/nats-io/nats-server/v2/server.(*Server).getRequestInfo
func requestInfo(s *server.Server, client unsafe.Pointer, msg []byte) (_ *server.ClientInfo, from *server.Account, header, body []byte, err error)

//go:linkname sendReply github.com/nats-io/nats-server/v2/server.(*Server).sendInternalAccountMsg
func sendReply(s *server.Server, in *server.Account, subject string, body any) error

// guardJetStream must be called after each start of JetStream. No request of an app gets through
// before that: only an elected leader creates streams and consumers.
func (s *Server) guardJetStream() (err error) {
	defer recoverFromOtherVersion(&err)
	pointer := reflect.ValueOf(s.nats).Elem().FieldByName("js") // an atomic.Pointer, whose first field names its type
	jetStream := reflect.NewAt(pointer.Field(0).Type().Elem().Elem(), pointer.FieldByName("v").UnsafePointer()).Elem()
	handlers := *fieldOf(jetStream, "apiSubs").Interface().(**server.Sublist)
	return wrapHandlers(handlers.All, handlers.Remove, handlers.Insert, s.guarded)
}

// recoverFromOtherVersion turns a panic into an error. Reflection panics if a field of nats-server
// has another name or type.
func recoverFromOtherVersion(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("regent can't protect nats-server %s: %v; build with the version in regent's go.mod", server.VERSION, cause)
	}
}

// fieldOf returns a pointer to an unexported field.
func fieldOf(v reflect.Value, name string) reflect.Value {
	f := v.FieldByName(name)
	return reflect.NewAt(f.Type(), f.Addr().UnsafePointer())
}

// wrapHandlers replaces each subscription by a copy, because running requests read the old one.
func wrapHandlers[Sub any](list func(*[]*Sub), remove, insert func(*Sub) error, wrap func(apiHandler) apiHandler) error {
	var subs []*Sub
	list(&subs)
	for _, old := range subs {
		sub := new(*old)
		handler := (*apiHandler)(fieldOf(reflect.ValueOf(sub).Elem(), "icb").UnsafePointer())
		*handler = wrap(*handler)
		if err := errors.Join(remove(old), insert(sub)); err != nil {
			return err
		}
	}
	return nil
}

func (s *Server) guarded(handle apiHandler) apiHandler {
	id := s.accounts.startAuthority.Identity()
	return func(sub, client unsafe.Pointer, in *server.Account, subject, reply string, msg []byte) {
		var refusal error
		if _, from, _, body, err := requestInfo(s.nats, client, msg); err == nil && from.Name != id.Cluster && from.Name != id.System {
			refusal = checkAppRequest(subject, body)
		}
		if refusal == nil {
			handle(sub, client, in, subject, reply, msg)
			return
		}
		s.bridge.onRefusal(RefusedMalformed)
		if reply != "" {
			answer := server.ApiError{Code: 400, ErrCode: uint16(server.JSBadRequestErr), Description: "regent: " + refusal.Error()}
			_ = sendReply(s.nats, nil, reply, server.ApiResponse{Type: server.JSApiSystemResponseType, Error: &answer})
		}
	}
}

// notForApps are settings of a stream with which the server makes subjects that regent can't check.
var notForApps = []string{"mirror", "sources", "subject_transform", "allow_batched", "allow_msg_schedules"}

// reserveMax limits max_bytes of a stream. All apps reserve it from the same diskMax.
const reserveMax = 1 << 40

// checkAppRequest returns why an app may not send this request to JetStream.
func checkAppRequest(subject string, body []byte) error {
	switch {
	case strings.HasPrefix(subject, "$JS.API.STREAM.RESTORE."):
		return errors.New("an app may not restore a stream")
	case len(bytes.TrimSpace(body)) == 0:
		return nil
	case !json.Valid(body):
		return errors.New("the request is not JSON")
	}
	return checkValue(json.NewDecoder(bytes.NewReader(body)), "")
}

// checkValue reads token by token, so that it also sees a key that comes twice.
func checkValue(d *json.Decoder, key string) error {
	if key == "description" || key == "metadata" { // text for people
		return d.Decode(new(json.RawMessage))
	}
	token, err := d.Token()
	if err != nil {
		return err
	}
	_, nested := token.(json.Delim)
	set := token == true || token == json.Delim('{') || nested && d.More()
	if set && slices.ContainsFunc(notForApps, func(name string) bool { return strings.EqualFold(name, key) }) {
		return fmt.Errorf("the stream of an app may not have %q", key)
	}
	if !nested {
		return checkScalar(key, token)
	}
	for d.More() {
		if token == json.Delim('{') {
			name, _ := d.Token() // the JSON is valid
			key, _ = name.(string)
		}
		if err := checkValue(d, key); err != nil {
			return err
		}
	}
	_, err = d.Token()
	return err
}

// placeholder finds the parts of a subject that the server fills in. Each can make it much longer.
var placeholder = regexp.MustCompile(`\$[^A-Za-z]|\{`)

func checkScalar(key string, value json.Token) error {
	text, _ := value.(string)
	number, _ := value.(float64)
	switch {
	case notOneWord(text):
		return fmt.Errorf("%q may not contain blanks or line breaks", key)
	case len(text) > subjectMax:
		return fmt.Errorf("%q may have %d bytes at most", key, subjectMax)
	case strings.EqualFold(key, "dest") && placeholder.MatchString(text):
		return fmt.Errorf("%q may not contain placeholders such as $1", key)
	case strings.EqualFold(key, "max_bytes") && number > reserveMax:
		return fmt.Errorf("%q may be 1 TiB at most", key)
	case strings.EqualFold(key, "dest"), strings.EqualFold(key, "deliver_subject") && text != "":
		return checkTarget(text)
	}
	return nil
}
