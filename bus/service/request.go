package service

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby/rehearsal"
	"github.com/regent/regent/policy/voters"
)

// The verbs of requests. docs/nats.md says what each one does.
const (
	VerbStatus     = "status" // the reply is a status.Document, unless History, Examine or Page is set
	VerbLogs       = "logs"   // the reply is a policy.LogPage
	VerbStart      = "start"
	VerbStop       = "stop"
	VerbTakeover   = "takeover"
	VerbPermit     = "permit"
	VerbReset      = "reset"
	VerbRestart    = "restart"
	VerbDrain      = "drain"
	VerbUndrain    = "undrain"
	VerbPause      = "pause"
	VerbResume     = "resume"
	VerbForget     = "forget"
	VerbLoad       = "load"
	VerbConfig     = "config" // the reply is a ConfigReply
	VerbReload     = "reload" // the reply is a ReloadReply
	VerbFile       = "file"   // see Client.Deliver
	VerbVoters     = "voters" // the reply is a voters.Report
	VerbSetVoters  = "setvoters"
	VerbRecover    = "recover" // the reply is a voters.Recovery
	VerbCookie     = "cookie"  // the reply is an access.Cookies
	VerbLogin      = "login"   // the reply is a LoginReply
	VerbRecord     = "record"
	VerbAllow      = "allow"
	VerbConnect    = "connect"
	VerbDisconnect = "disconnect"
)

// What a node can examine.
const (
	ExamineMachine = "machine" // the reply is a checkup.Machine
	ExamineClock   = "clock"   // the reply is a checkup.Clock, and comes at once
	ExamineAside   = "aside"   // the reply is an AsideReply
)

// verbs says which fields a request may have, and which function checks their values.
var verbs = map[string]struct {
	fields []string
	check  func(Request) error
}{
	VerbStatus:     {[]string{"history", "examine", "page"}, checkStatus},
	VerbLogs:       {[]string{"app", "from", "tail", "since", "excerpts"}, checkLogs},
	VerbStart:      {[]string{"app", "type", "cluster", "keep_stops", "user"}, checkApp},
	VerbStop:       {[]string{"app", "all", "cluster", "member", "reason", "user"}, checkApp},
	VerbTakeover:   {[]string{"app", "type", "rehearse", "lose_data"}, checkTakeover},
	VerbPermit:     {[]string{"app", "permitted", "persist"}, checkPermit},
	VerbReset:      {[]string{"app", "accept_data", "accept_settings", "forget_ports"}, checkApp},
	VerbRestart:    {[]string{"app", "trigger"}, checkApp},
	VerbDrain:      {[]string{"node", "for_ms", "force", "lose_data", "reason", "user"}, checkNode},
	VerbUndrain:    {[]string{"node", "lose_data", "user"}, checkNode},
	VerbPause:      {[]string{"app", "for_ms", "reason", "user"}, checkOptionalApp},
	VerbResume:     {[]string{"app", "lose_data", "user"}, checkOptionalApp},
	VerbForget:     {[]string{"node", "app", "aside", "user"}, checkForget},
	VerbLoad:       {[]string{"app", "timeout_ms", "nodes"}, checkLoad},
	VerbConfig:     {[]string{"voters", "apps"}, checkConfig},
	VerbReload:     {[]string{"plan"}, func(Request) error { return nil }},
	VerbFile:       {[]string{"sealed"}, checkFile},
	VerbVoters:     {nil, func(Request) error { return nil }},
	VerbSetVoters:  {[]string{"voters", "lose_data"}, checkVoters},
	VerbRecover:    {[]string{"lost"}, func(Request) error { return nil }},
	VerbCookie:     {[]string{"use", "also"}, checkCookie},
	VerbLogin:      {[]string{"add", "revoke"}, checkLogin},
	VerbRecord:     {[]string{"command"}, checkRecord},
	VerbAllow:      {[]string{"node"}, checkNode},
	VerbConnect:    {[]string{"node"}, checkNode},
	VerbDisconnect: {[]string{"node"}, checkNode},
}

// Verbs returns all verbs, sorted.
func Verbs() []string { return slices.Sorted(maps.Keys(verbs)) }

// Request is what a client asks of one node. The verb travels in the subject.
type Request struct {
	Verb string `json:"-"`

	App       policy.App         `json:"app,omitempty"`
	Type      policy.RestartType `json:"type,omitempty"` // empty: the app's own type
	All       bool               `json:"all,omitempty"`  // stop the app wherever it runs
	Permitted *bool              `json:"permitted,omitempty"`
	Persist   bool               `json:"persist,omitempty"`    // keep the permission when the node restarts
	TimeoutMS *int64             `json:"timeout_ms,omitempty"` // the failover timeout; nil: 0
	Nodes     [][]node.Name      `json:"nodes,omitempty"`      // best first; equal nodes share a list

	Cluster   bool   `json:"cluster,omitempty"`    // start or stop the app on all nodes, and keep it so
	ForMS     int64  `json:"for_ms,omitempty"`     // how long a drain or pause lasts; see Duration
	KeepStops bool   `json:"keep_stops,omitempty"` // start, with cluster: the members that are stopped alone stay so
	Member    bool   `json:"member,omitempty"`     // stop, with cluster: only the app and those that need it, and not its whole group
	Force     bool   `json:"force,omitempty"`      // also drain apps that no other node can run
	Reason    string `json:"reason,omitempty"`
	User      string `json:"user,omitempty"` // who sends the request, in the sender's own words

	Voters []node.Name        `json:"voters,omitempty"`
	Apps   policy.StrictSpecs `json:"apps,omitempty"`

	Plan     string      `json:"plan,omitempty"`      // reload: apply this plan; empty: only make a plan
	LoseData bool        `json:"lose_data,omitempty"` // move apps to incomplete copies, or remove dead voters that have the only copy of a stream
	Lost     []node.Name `json:"lost,omitempty"`      // the voters that a recovery gives up; empty: only say what would happen

	Sealed []byte `json:"sealed,omitempty"`

	Use  string `json:"use,omitempty"`  // fingerprint of the cookie that the node must present
	Also string `json:"also,omitempty"` // fingerprint of a second cookie that the node must accept

	Add    *access.Login `json:"add,omitempty"`
	Revoke string        `json:"revoke,omitempty"` // end all logins with this name

	Command string    `json:"command,omitempty"` // a command to record in the history; used by commands that send no other request
	Node    node.Name `json:"node,omitempty"`    // the node that the verb is about

	// History asks for events from the node's own files. It is part of the verb status because every login
	// may send that verb, also the logins that an older version has made.
	History *audit.PageQuery `json:"history,omitempty"`
	Examine string           `json:"examine,omitempty"` // such as ExamineMachine; part of the verb status for the same reason

	// Page asks the node to let the sender into its page in the browser. The value is the SHA-256 of a one-time token, in
	// hexadecimal digits. The token itself does not cross NATS, where other people with the same role can read replies.
	Page string `json:"page,omitempty"`

	// Trigger asks the owner of a job to run it now. The reply is a job.Run. It is part of the verb restart, so that
	// the logins of an older version may send it.
	Trigger bool `json:"trigger,omitempty"`

	// AcceptData lets the app's next start use the data that this node has. It is part of the verb reset for the same reason.
	AcceptData bool `json:"accept_data,omitempty"`

	// AcceptSettings makes a reset accept the settings of the app in which this node differs from the others.
	AcceptSettings bool `json:"accept_settings,omitempty"`

	// ForgetPorts makes a reset forget which ports of the app other nodes have reached.
	ForgetPorts bool `json:"forget_ports,omitempty"`

	// Aside is the ID of a set-aside directory that the node must delete. It is part of the verb forget, which every admin's login may send.
	Aside string `json:"aside,omitempty"`

	// Rehearse asks for one step of a rehearsal. It is part of the verb takeover, so that the logins of an older version may send it.
	Rehearse *rehearsal.Request `json:"rehearse,omitempty"`

	policy.LogQuery
}

// OnlyReads reports whether a verb changes nothing. Such a request needs no quorum, and may come often.
func OnlyReads(verb string) bool { return verb == VerbStatus || verb == VerbLogs || verb == VerbVoters }

// Summary describes the request for the history. It is empty if the request changes nothing.
func (r Request) Summary() string {
	text := r.action()
	if r.Type != "" && r.Type != policy.Temporary {
		text += " as " + string(r.Type)
	}
	if r.Force {
		text += " by force"
	}
	if r.LoseData {
		text += ", even if data is lost"
	}
	return text
}

func (r Request) action() string {
	switch {
	case r.Trigger:
		return "trigger"
	case r.Rehearse != nil:
		return r.Rehearse.Summary()
	case r.Aside != "":
		return "remove the set-aside directory " + r.Aside
	case r.AcceptSettings:
		return "reset, and accept the settings that differ"
	case r.ForgetPorts:
		return "reset, and forget the ports that were reached"
	case r.AcceptData:
		return "accept the data of this node"
	case r.All, r.Cluster:
		return r.Verb + " everywhere"
	case r.Permitted != nil:
		return fmt.Sprintf("%s %t", r.Verb, *r.Permitted)
	case r.Node != "":
		return r.Verb + " " + string(r.Node)
	case r.Verb == VerbSetVoters:
		return "change the voters to " + voters.List(r.Voters)
	case r.Verb == VerbRecover && len(r.Lost) == 0:
		return ""
	case r.Add != nil:
		return fmt.Sprintf("make a login for %s (%s)", r.Add.Name, r.Add.Role)
	case r.Revoke != "":
		return "revoke the logins of " + r.Revoke
	case OnlyReads(r.Verb), r.Verb == VerbLogin, r.Verb == VerbFile, r.Verb == VerbCookie && r.Use == "", r.Verb == VerbReload && r.Plan == "":
		return ""
	}
	return cmp.Or(r.Command, r.Verb)
}

// DefaultPause is how long a pause lasts if the request does not say.
const DefaultPause = time.Hour

// Duration returns how long an order lasts. 0 means until its opposite is ordered.
func (r Request) Duration() time.Duration {
	if r.Verb == VerbPause && r.ForMS == 0 {
		return DefaultPause
	}
	return time.Duration(r.ForMS) * time.Millisecond
}

// Spec returns the specification of the app in a load request.
func (r Request) Spec() (policy.Spec, error) {
	timeout, err := policy.TimeoutOf(*cmp.Or(r.TimeoutMS, new(int64)))
	if err != nil {
		return policy.Spec{}, err
	}
	return policy.NewSpec(r.App, timeout, r.Nodes)
}

// requestMax is enough bytes for a specification of thousands of apps.
const requestMax = 512 << 10

// parseRequest reads and checks the body of a request. An empty body is read as an empty object.
func parseRequest(verb string, body []byte) (Request, error) {
	r := Request{Verb: verb}
	if len(body) > requestMax {
		return r, fmt.Errorf("the request has more than %d bytes", requestMax)
	}
	if body = bytes.TrimSpace(body); len(body) == 0 {
		body = []byte("{}")
	}
	// Check the field names before decoding the values. Decoding "apps" can take seconds, so that field
	// must be rejected early for every verb except "config", which only admins may send.
	var fields map[string]json.RawMessage
	switch err := json.NewDecoder(bytes.NewReader(body)).Decode(&fields); {
	case body[0] != '{':
		return r, errors.New("the request is not a JSON object")
	case errors.Is(err, io.ErrUnexpectedEOF):
		return r, errors.New("the request is cut off")
	case err != nil:
		return r, err
	case !json.Valid(body):
		return r, errors.New("something follows the JSON object")
	}
	for name := range fields {
		if !slices.Contains(verbs[verb].fields, strings.ToLower(name)) {
			return r, fmt.Errorf("unknown field %q", name)
		}
	}
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(&r)
	switch wrongType, _ := errors.AsType[*json.UnmarshalTypeError](err); {
	case wrongType != nil:
		return r, fmt.Errorf("field %q can't be a %s", wrongType.Field, wrongType.Value)
	case err != nil:
		return r, errors.New(strings.TrimPrefix(err.Error(), "json: "))
	}
	return r, cmp.Or(verbs[verb].check(r), r.CheckOrder())
}

// Limits of an order. Every status repeats its texts.
const (
	reasonMax   = 200
	userMax     = 64
	durationMax = 366 * 24 * time.Hour
)

// CheckOrder checks the fields that orders have in common.
func (r Request) CheckOrder() error {
	switch {
	case r.ForMS < 0 || r.ForMS > durationMax.Milliseconds():
		return errors.New("the time must be between 0 and a year")
	case len(r.Reason) > reasonMax || strings.ContainsFunc(r.Reason, func(c rune) bool { return !unicode.IsPrint(c) }):
		return fmt.Errorf("the reason must be one line of at most %d bytes", reasonMax)
	case r.User != CleanUser(r.User):
		return fmt.Errorf(`field "user" may have letters, digits and . _ - @, at most %d of them`, userMax)
	}
	return nil
}

// CleanUser makes a text fit for Request.User.
func CleanUser(text string) string {
	text = notInUser.ReplaceAllString(text, "_")
	return text[:min(len(text), userMax)]
}

var notInUser = lazy.Compile(`[^A-Za-z0-9._@-]`)

func checkOptionalApp(r Request) error {
	if r.App == "" {
		return nil
	}
	return checkApp(r)
}

func missing(field string) error { return fmt.Errorf("field %q is missing", field) }

func checkStatus(r Request) error {
	if r.Examine != "" && r.Examine != ExamineMachine && r.Examine != ExamineClock && r.Examine != ExamineAside {
		return errors.New(`field "examine" must be "machine", "clock" or "aside"`)
	}
	if r.Page != "" && (len(r.Page) != 64 || strings.Trim(r.Page, "0123456789abcdef") != "") {
		return errors.New(`field "page" must have 64 hexadecimal digits in lower case`)
	}
	if q := r.History; q != nil && q.Source != audit.FromCopy && q.Source != audit.FromJournal {
		return errors.New(`field "history.source" must be "copy" or "journal"`)
	}
	return nil
}

func checkApp(r Request) error {
	if r.App == "" {
		return missing("app")
	}
	_, err := policy.ParseApp(string(r.App))
	if err == nil && r.Type != "" {
		_, err = policy.ParseRestartType(string(r.Type))
	}
	return err
}

func checkTakeover(r Request) error {
	switch err := checkApp(r); {
	case err != nil || r.Rehearse == nil:
		return err
	case r.LoseData:
		return errors.New(`expected the field "lose_data" or the field "rehearse", not both`)
	case r.Type != "":
		return errors.New(`expected the field "type" or the field "rehearse", not both`)
	}
	return r.Rehearse.Check()
}

func checkLogs(r Request) error {
	if r.From < 0 || r.Tail != nil && *r.Tail < 0 {
		return errors.New(`fields "from" and "tail" can't be negative`)
	}
	return checkApp(r)
}

func checkPermit(r Request) error {
	if err := checkApp(r); err != nil || r.Permitted != nil {
		return err
	}
	return missing("permitted")
}

func checkLoad(r Request) error {
	err := checkApp(r)
	if err == nil && (len(r.Nodes) > 0 || r.TimeoutMS != nil) {
		_, err = r.Spec()
	}
	return err
}

func checkConfig(r Request) error {
	for _, n := range r.Voters {
		if _, err := node.Parse(string(n)); err != nil {
			return err
		}
	}
	if len(r.Apps) == 0 {
		return errors.New(`field "apps": no app is distributed`)
	}
	return nil
}

func checkVoters(r Request) error {
	_, err := voters.CheckList(r.Voters)
	return err
}

func checkCookie(r Request) error {
	if r.Use == "" && r.Also != "" {
		return missing("use")
	}
	if r.Use != "" && r.Use == r.Also {
		return errors.New(`fields "use" and "also" are the same`)
	}
	for _, text := range []string{r.Use, r.Also} {
		if text != "" && (len(text) != 16 || strings.Trim(text, "0123456789abcdef") != "") {
			return fmt.Errorf("%q is not a fingerprint: expected 16 hexadecimal digits in lower case", text)
		}
	}
	return nil
}

func checkLogin(r Request) error {
	if r.Add == nil {
		return nil
	}
	if r.Add.Key == "" {
		return missing("add.key")
	}
	_, err := access.ParseRole(string(r.Add.Role))
	return cmp.Or(err, access.CheckName(r.Add.Name))
}

func checkRecord(r Request) error {
	if r.Command == "" || len(r.Command) > 1000 {
		return errors.New(`field "command" must have 1 to 1000 bytes`)
	}
	return nil
}

func checkForget(r Request) error {
	switch {
	case r.Aside != "" && (r.App != "" || r.Node != ""):
		return errors.New(`expected the field "aside" without "node" and "app"`)
	case r.Aside != "" && (len(r.Aside) != 8 || strings.Trim(r.Aside, "0123456789abcdef") != ""):
		return errors.New(`field "aside" must have 8 hexadecimal digits in lower case`)
	case r.Aside != "":
		return nil
	case r.App == "":
		return checkNode(r)
	case r.Node != "":
		return errors.New(`expected the field "node" or the field "app", not both`)
	}
	return checkApp(r)
}

func checkNode(r Request) error {
	if r.Node == "" {
		return missing("node")
	}
	_, err := node.Parse(string(r.Node))
	return err
}
