package service

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/node"
)

// Schema is the value of "schema" in every reply.
const Schema = 1

// The verbs that every node has.
const (
	VerbStatus   = "status"
	VerbStart    = "start"
	VerbStop     = "stop"
	VerbTakeover = "takeover"
	VerbPermit   = "permit"
	VerbLoad     = "load"
	VerbConfig   = "config"
	VerbCookie   = "cookie"
	VerbLogin    = "login"
	VerbRecord   = "record"

	// Verbs of net_kernel. They control with which other nodes this node exchanges messages.
	VerbAllow      = "allow"
	VerbConnect    = "connect"
	VerbDisconnect = "disconnect"
)

// StatusRequest asks how the node sees the cluster. The reply is the document of package
// policy/status.
type StatusRequest struct{}

// StartRequest is application:start/2 on the node asked. The reply is empty. It comes when the app
// runs on some node, which can take long.
type StartRequest struct {
	App  policy.App         `json:"app"`
	Type policy.RestartType `json:"type,omitempty"` // empty: the app's own type
}

// StopRequest is application:stop/1 on the node asked. All: on all nodes.
type StopRequest struct {
	App policy.App `json:"app"`
	All bool       `json:"all,omitempty"`
}

// TakeoverRequest is application:takeover/2: the app moves to the node asked.
type TakeoverRequest struct {
	App  policy.App         `json:"app"`
	Type policy.RestartType `json:"type,omitempty"`
}

// PermitRequest is application:permit/2 on the node asked. Permitted is required. Persist keeps the
// setting when the node restarts.
type PermitRequest struct {
	App       policy.App `json:"app"`
	Permitted *bool      `json:"permitted"`
	Persist   bool       `json:"persist,omitempty"`
}

// LoadRequest is application:load/1. With Nodes it is load/2: it makes the app distributed on these
// nodes, for the whole cluster. The default of TimeoutMS is 0.
type LoadRequest struct {
	App       policy.App    `json:"app"`
	TimeoutMS *int64        `json:"timeout_ms,omitempty"`
	Nodes     [][]node.Name `json:"nodes,omitempty"` // in order of priority; nodes of equal priority share a list
}

// ConfigRequest replaces the specification of the cluster: the distributed apps from the
// configuration files, and their voters.
type ConfigRequest struct {
	Voters []node.Name        `json:"voters"`
	Apps   policy.StrictSpecs `json:"apps"`
}

// ConfigReply says which nodes use the specification now, and what has changed.
type ConfigReply struct {
	Nodes   []node.Name `json:"nodes"`
	Changed []string    `json:"changed"`
}

// CookieRequest makes the node asked use other cookies. It names them by their fingerprints; the
// cookies themselves are never sent. Each request can go only one step from the current cookies.
// Without fields the node only reports its cookies.
type CookieRequest struct {
	Use  string `json:"use,omitempty"`  // the cookie that the node presents
	Also string `json:"also,omitempty"` // a second cookie that the node also accepts
}

// CookieReply says which cookies the node uses now.
type CookieReply struct {
	Use  string `json:"use"`
	Also string `json:"also"` // "": no second cookie
}

// Validate checks the fingerprints in the request.
func (r *CookieRequest) Validate() error {
	if r.Use == "" && r.Also != "" {
		return errors.New(`field "use" is missing`)
	}
	if r.Use != "" && r.Use == r.Also {
		return errors.New(`fields "use" and "also" are the same`)
	}
	for _, fp := range []string{r.Use, r.Also} {
		if fp != "" && (len(fp) != 16 || strings.Trim(fp, "0123456789abcdef") != "") {
			return fmt.Errorf("%q is no fingerprint: expected 16 hexadecimal digits in lower case", fp)
		}
	}
	return nil
}

// LoginRequest changes the list of people's logins. Add adds one. Revoke ends all logins with that
// name. Without fields the node reads the stored list, applies it and returns it.
type LoginRequest struct {
	Add    *access.Login `json:"add,omitempty"`
	Revoke string        `json:"revoke,omitempty"`
}

// LoginReply is the list of logins.
type LoginReply struct {
	Logins access.Logins `json:"logins"`
}

// Validate checks the login in the request.
func (r *LoginRequest) Validate() error {
	if r.Add == nil {
		return nil
	}
	if r.Add.Key == "" {
		return errors.New(`field "add.key" is missing`)
	}
	_, err := access.ParseRole(string(r.Add.Role))
	return errors.Join(err, access.CheckName(r.Add.Name))
}

// RecordRequest writes a command into the history, with its sender. It is for commands that use no
// other verb.
type RecordRequest struct {
	Command string `json:"command"`
}

// Validate checks the length of the command.
func (r *RecordRequest) Validate() error {
	if r.Command == "" || len(r.Command) > 1000 {
		return errors.New(`field "command" must have 1 to 1000 bytes`)
	}
	return nil
}

// NodeRequest is net_kernel:allow/1, connect_node/1 or disconnect_node/1 on the node asked.
type NodeRequest struct {
	Node node.Name `json:"node"`
}

// Validate checks the name in the request.
func (r *NodeRequest) Validate() error {
	if r.Node == "" {
		return errors.New(`field "node" is missing`)
	}
	_, err := node.Parse(string(r.Node))
	return err
}

// Validate checks the names in the request.
func (r *StartRequest) Validate() error { return errors.Join(checkApp(r.App), checkType(r.Type)) }

// Validate checks the names in the request.
func (r *StopRequest) Validate() error { return checkApp(r.App) }

// Validate checks the names in the request.
func (r *TakeoverRequest) Validate() error { return errors.Join(checkApp(r.App), checkType(r.Type)) }

// Validate checks the name in the request, and that Permitted is set.
func (r *PermitRequest) Validate() error {
	if r.Permitted == nil {
		return errors.Join(checkApp(r.App), errors.New(`field "permitted" is missing`))
	}
	return checkApp(r.App)
}

// Validate checks the distribution.
func (r *LoadRequest) Validate() error {
	if err := checkApp(r.App); err != nil {
		return err
	}
	if len(r.Nodes) == 0 && r.TimeoutMS == nil {
		return nil
	}
	_, err := r.Spec()
	return err
}

// Spec returns the distribution that load/2 asks for.
func (r *LoadRequest) Spec() (policy.Spec, error) {
	timeout, err := policy.TimeoutOf(*cmp.Or(r.TimeoutMS, new(int64)))
	if err != nil {
		return policy.Spec{}, err
	}
	return policy.NewSpec(r.App, timeout, r.Nodes)
}

// Validate checks every specification.
func (r *ConfigRequest) Validate() error {
	for _, n := range r.Voters {
		if _, err := node.Parse(string(n)); err != nil {
			return err
		}
	}
	if len(r.Apps) == 0 {
		return errors.New(`field "apps": nothing is distributed`)
	}
	return nil
}

func checkApp(a policy.App) error {
	if a == "" {
		return errors.New(`field "app" is missing`)
	}
	_, err := policy.ParseApp(string(a))
	return err
}

func checkType(t policy.RestartType) error {
	if t == "" {
		return nil
	}
	_, err := policy.ParseRestartType(string(t))
	return err
}

// Verb is one operation that a node offers, with the check of its requests.
type Verb struct {
	Name  string
	check func(json.RawMessage) error
}

// NewVerb returns a verb with requests of type T. If *T has a method "Validate() error", requests
// must also pass that method.
func NewVerb[T any](name string) Verb {
	return Verb{Name: name, check: func(raw json.RawMessage) error {
		var request T
		return Decode(raw, &request)
	}}
}

// Verbs returns the verbs that every node has.
func Verbs() []Verb {
	return []Verb{
		NewVerb[StatusRequest](VerbStatus),
		NewVerb[StartRequest](VerbStart),
		NewVerb[StopRequest](VerbStop),
		NewVerb[TakeoverRequest](VerbTakeover),
		NewVerb[PermitRequest](VerbPermit),
		NewVerb[LoadRequest](VerbLoad),
		NewVerb[ConfigRequest](VerbConfig),
		NewVerb[CookieRequest](VerbCookie),
		NewVerb[LoginRequest](VerbLogin),
		NewVerb[RecordRequest](VerbRecord),
		NewVerb[NodeRequest](VerbAllow),
		NewVerb[NodeRequest](VerbConnect),
		NewVerb[NodeRequest](VerbDisconnect),
	}
}

// Decode reads a request strictly. It accepts one JSON object; an empty body counts as an empty
// object. It refuses unknown fields and wrong types. The error is an *Error with CodeBadRequest
// that names the field.
func Decode(raw json.RawMessage, request any) error {
	raw = normal(raw)
	if !isObject(raw) {
		return badRequest("the request is not a JSON object")
	}
	d := json.NewDecoder(bytes.NewReader(raw))
	d.DisallowUnknownFields()
	if err := d.Decode(request); err != nil {
		return badRequest(explain(err))
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return badRequest("something follows the JSON object")
	}
	if v, ok := request.(interface{ Validate() error }); ok {
		if err := v.Validate(); err != nil {
			return badRequest(strings.ReplaceAll(err.Error(), "\n", "; "))
		}
	}
	return nil
}

// normal returns an empty object for an empty body.
func normal(raw []byte) json.RawMessage {
	if raw = bytes.TrimSpace(raw); len(raw) == 0 {
		return json.RawMessage(`{}`)
	}
	return raw
}

func isObject(raw []byte) bool {
	raw = bytes.TrimSpace(raw)
	return len(raw) > 0 && raw[0] == '{'
}

// explain turns an error of the JSON decoder into a message about the request.
func explain(err error) string {
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field != "" {
		return fmt.Sprintf("field %q can't be a %s", wrong.Field, wrong.Value)
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return "the request is cut off"
	}
	return strings.TrimPrefix(err.Error(), "json: ")
}
