package embedded

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/internal/lazy"
)

// All accounts share one JetStream, and its rarely used parts are not safe against a hostile client.
// A mirror's name can carry commands to another server, a first_seq can make a purge loop for ever,
// and a header can fake a full disk. So apps and people may use only what these lists name. Before
// you add an entry, read what nats-server does with it.

// allowedRequest matches the subjects of the requests that a client may send to the servers.
var allowedRequest = lazy.Compile(`^(\$SYS\.REQ\.USER\.INFO|\$JS\.FC|\$JS(\.regent)?\.API\.(INFO|DIRECT\.GET` +
	`|STREAM\.(CREATE|UPDATE|NAMES|LIST|INFO|DELETE|PURGE|MSG\.GET|MSG\.DELETE)` +
	`|CONSUMER\.(CREATE|DURABLE\.CREATE|NAMES|LIST|INFO|DELETE|MSG\.NEXT)))(\.|$)`)

// allowedAck matches the subject of a JetStream acknowledgement, in its short and its long form. The
// first number is the delivery count. It must be in a safe range, because the server uses it as an
// index.
var allowedAck = lazy.Compile(`^\$JS\.ACK(\.[^.]+\.[^.]+){1,2}\.[1-9]\d{0,8}(\.\d{1,15}){2}\.\d{1,19}\.\d{1,15}$`)

// allowedFields are the allowed JSON fields of requests about streams, consumers and messages. All
// other fields must be empty.
var allowedFields = strings.Fields(`
	name subjects retention max_consumers max_msgs max_bytes max_age max_msgs_per_subject max_msg_size discard storage
	num_replicas no_ack duplicate_window placement compression republish src dest allow_direct discard_new_per_subject
	sealed deny_delete deny_purge allow_rollup_hdrs consumer_limits allow_msg_ttl subject_delete_marker_ttl persist_mode

	stream_name config action pedantic durable_name deliver_policy opt_start_seq opt_start_time ack_policy ack_wait
	max_deliver backoff filter_subject filter_subjects replay_policy max_waiting max_ack_pending flow_control headers_only
	max_batch max_expires deliver_subject deliver_group idle_heartbeat inactive_threshold mem_storage pause_until priority_policy

	offset subject subjects_filter seq last_by_subj next_by_subj start_time batch expires no_wait delay filter keep no_erase`)

// allowedHeaders lists the "Nats-" headers that a client may send, without that prefix. The second line
// has headers that appear on received messages, so that an app can forward such a message unchanged.
var allowedHeaders = strings.Fields(`
	Expected-Stream Expected-Last-Sequence Expected-Last-Subject-Sequence Expected-Last-Subject-Sequence-Subject Rollup TTL
	Stream Subject Sequence Last-Sequence Time-Stamp Msg-Size Num-Pending Required-Api-Level Service-Error-Code`)

// Limits of a request to the servers.
const (
	requestMax = 32 << 10 // bytes
	listMax    = 256      // entries; the server compares each subject of a list with each other one
	numberMax  = 1 << 60  // far from an overflow; 36 years in nanoseconds
	reserveMax = 1 << 40  // limit for max_bytes, because all streams reserve their space from the same diskMax
)

// allow returns an error if a client may not send the message. It rewrites the JSON of a request to the
// servers, so that they read exactly what was checked.
func (m *message) allow() error {
	if err := checkHeaders(m.headers); err != nil {
		return err
	}
	switch {
	case serverSubject.MatchString(m.reply):
		return errTarget
	case eventSubject.MatchString(m.reply): // other users of the role would mistake the reply for an event
		return errors.New("a subject for replies may not be the subject of an event")
	case !serverSubject.MatchString(m.subject):
		return nil
	case strings.HasPrefix(m.subject, "$JS.API.STREAM.SNAPSHOT."), strings.HasPrefix(m.subject, "$JS.API.STREAM.RESTORE."):
		return errors.New("backups need another login. Run: regent cookie creds --app APP --backup --context NAME")
	case !allowedRequest.MatchString(m.subject) && !allowedAck.MatchString(m.subject):
		return fmt.Errorf("this login may not send to %.100s", m.subject)
	case len(m.body) > requestMax:
		return fmt.Errorf("a request to JetStream may have %d bytes at most", requestMax)
	}
	return m.sanitizeBody()
}

// serverSubject matches the subjects on which servers listen, and patterns that could expand to such a
// subject.
var serverSubject = lazy.Compile(`^(\$JS|\$SYS|\$NRG|_R_\.|_GR_\.|[*>+|](\.|$))`)

var eventSubject = lazy.Compile(`^regent\.[^.]+\.event\.`)

// errTarget refuses a reply or delivery subject on which the servers listen. With such a subject, a
// client could make the server send a request to itself, and that request would bypass the filter.
var errTarget = errors.New("a subject for replies or deliveries may not be empty, or begin with $JS, $SYS, $NRG, _R_, _GR_ or a wildcard")

func checkHeaders(headers []byte) error {
	for line := range strings.Lines(string(headers)) {
		name, value, _ := strings.Cut(line, ":")
		switch short, special := strings.CutPrefix(name, "Nats-"); {
		case !special, short == "Msg-Id", short == "Service-Error": // these headers may have any value
		case !slices.Contains(allowedHeaders, short):
			return fmt.Errorf("this login may not use the header %.100s", name)
		case len(value) > subjectMax || notOneWord(strings.Trim(value, " \r\n")):
			return fmt.Errorf("the header %s must be one word", name)
		}
	}
	return nil
}

// ackWord is the first word of an acknowledgement. JSON may follow, except after +TERM.
var ackWord = lazy.Compile(`^(?s:\+TERM.*|[-+][A-Z]{2,3} ?)`)

func (m *message) sanitizeBody() error {
	word := ackWord.Find(m.body)
	text := bytes.TrimSpace(m.body[len(word):])
	if len(text) == 0 {
		return nil
	}
	var request any
	d := json.NewDecoder(bytes.NewReader(text))
	if d.UseNumber(); !json.Valid(text) || d.Decode(&request) != nil {
		return errors.New("the request is not JSON")
	}
	if err := checkField("batch", request); err != nil { // a number alone asks for that many messages
		return err
	}
	if fields, _ := request.(map[string]any); strings.Contains(m.subject, "API.STREAM.PURGE.") && fields["seq"] != nil && fields["seq"] != json.Number("0") {
		return errors.New(`this login may not purge up to a sequence; use "keep" or "filter"`) // such a purge is as dangerous as first_seq
	}
	text, err := json.Marshal(request)
	m.body = slices.Concat(word, text)
	return err
}

func checkField(name string, value any) error {
	switch v := value.(type) {
	case map[string]any:
		if name == "republish" && v["dest"] == nil {
			return errTarget
		}
		return checkObject(v)
	case []any:
		if len(v) > listMax {
			return fmt.Errorf("%q may have %d entries at most", name, listMax)
		}
		for _, entry := range v {
			if err := checkField(name, entry); err != nil {
				return err
			}
		}
	case json.Number:
		return checkNumber(name, v)
	case string:
		return checkText(name, v)
	}
	return nil
}

// checkObject checks each field. It removes unknown empty fields, because client libraries send many.
func checkObject(object map[string]any) error {
	for name, value := range object {
		switch list, isList := value.([]any); {
		case name == "description", name == "metadata": // free text; any value is allowed
		case slices.Contains(allowedFields, name):
			if err := checkField(name, value); err != nil {
				return err
			}
		case value == nil, value == false, value == "", value == json.Number("0"), isList && len(list) == 0:
			delete(object, name)
		default:
			return fmt.Errorf("this login may not use %.100q in JetStream", name)
		}
	}
	return nil
}

func checkNumber(name string, value json.Number) error {
	most := int64(numberMax)
	if name == "max_bytes" {
		most = reserveMax
	}
	n, err := value.Int64()
	if unlimited := n == -1 && strings.HasPrefix(name, "max_"); err != nil || n > most || n < 0 && !unlimited {
		return fmt.Errorf("%q must be a whole number from 0 to %d", name, most)
	}
	return nil
}

// placeholder finds the parts of a subject that the server fills in. They can make a subject huge.
var placeholder = lazy.Compile(`\$[^A-Za-z]|\{`)

func checkText(name, text string) error {
	switch {
	case notOneWord(text):
		return fmt.Errorf("%q may not contain blanks or line breaks", name)
	case len(text) > subjectMax:
		return fmt.Errorf("%q may have %d bytes at most", name, subjectMax)
	case (name == "pause_until" || strings.HasSuffix(name, "_time")) && !validTime(text):
		return fmt.Errorf("%q must be a time such as 2026-01-02T15:04:05Z", name)
	case name == "dest" && placeholder.MatchString(text):
		return fmt.Errorf("%q may not contain placeholders such as $1", name)
	case name == "dest" && text == "", (name == "dest" || name == "deliver_subject") && serverSubject.MatchString(text):
		return errTarget
	}
	return nil
}

// validTime refuses times that Go can read but not write. Such a time would make the server store empty
// settings.
func validTime(text string) bool {
	t, readErr := time.Parse(time.RFC3339, text)
	_, writeErr := t.MarshalText()
	return readErr == nil && writeErr == nil && t.Year() > 0 && t.Year() < 9999 // the year must be valid in every time zone
}
