package keys

// This file answers the requests to JetStream with which people look into the store. The account of a role can reach only
// the subjects of that role, so the subject says who asks. The node passes on no header, and only fields that it knows.

import (
	"cmp"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/policy/access"
)

const (
	inspectMax   = 3 * time.Second // for an answer of JetStream
	consumersMax = 64              // of one stream
	batchMax     = 256
)

// Inspections answers for one node.
type Inspections struct {
	Conn      *nats.Conn
	Cluster   string
	APIPrefix string // of JetStream; "" means the usual one
}

// Start answers one request after the other, until the connection closes. Any one node gets a request.
func (s Inspections) Start() error {
	prefix := "regent." + s.Cluster + ".inspect."
	sub, err := s.Conn.QueueSubscribe(prefix+"*.api.>", "nodes", func(m *nats.Msg) {
		role, call, _ := strings.Cut(strings.TrimPrefix(m.Subject, prefix), ".api.")
		i := inspector{access.Role(role), s.Cluster}
		if !bus.Awaited(m.Reply) || !i.mayGetAnswer(call, m.Reply) {
			return
		}
		answer, err := s.answer(i, call, m)
		if err != nil {
			answer, _ = json.Marshal(apiReply{Error: &apiError{403, "regent: " + err.Error()}}) // texts and numbers can always be encoded
		}
		if answer != nil {
			_ = m.Respond(answer) // the client has a timeout
		}
	})
	if err != nil {
		return err
	}
	return sub.SetPendingLimits(256, 1<<20)
}

// apiReply has the fields of JetStream's replies that the node looks at.
type apiReply struct {
	Error   *apiError `json:"error,omitempty"`
	Message struct {
		Subject string `json:"subject"`
	} `json:"message,omitzero"`
	State struct {
		Consumers int `json:"consumer_count"`
	} `json:"state,omitzero"`
	Config struct {
		Metadata map[string]string `json:"metadata"`
	} `json:"config,omitzero"`
}

type apiError struct {
	Code        int    `json:"code"`
	Description string `json:"description"`
}

// apiQuery has the fields that a person may set in the requests that only read.
type apiQuery struct {
	Subject string `json:"subject,omitempty"`
	Seq     uint64 `json:"seq,omitempty"`
	Last    string `json:"last_by_subj,omitempty"`
	Batch   int    `json:"batch,omitempty"`
	NoWait  bool   `json:"no_wait,omitempty"`
}

func (s Inspections) subject(call string) string { return cmp.Or(s.APIPrefix, "$JS.API") + "." + call }

// ask sends a request to JetStream. The request may be nil.
func (s Inspections) ask(call string, request any) (raw []byte, reply apiReply, err error) {
	var body []byte
	if request != nil {
		if body, err = json.Marshal(request); err != nil {
			return nil, reply, err
		}
	}
	m, err := s.Conn.Request(s.subject(call), body, inspectMax)
	if err != nil {
		return nil, reply, errors.New("the store is temporarily unavailable")
	}
	err = json.Unmarshal(m.Data, &reply)
	return m.Data, reply, err
}

var errNotOffered = errors.New("this login may only read the records and the history")

// answer returns nil if JetStream itself answers.
func (s Inspections) answer(i inspector, call string, m *nats.Msg) ([]byte, error) {
	var q apiQuery
	_ = json.Unmarshal(m.Data, &q) // the body may be empty
	switch call {
	case "INFO":
		raw, _, err := s.ask(call, nil)
		return raw, err
	case "STREAM.NAMES", "STREAM.LIST":
		raw, _, err := s.ask(call, apiQuery{Subject: q.Subject})
		return raw, err
	case "STREAM.MSG.GET." + i.bucket():
		raw, reply, err := s.ask(call, apiQuery{Seq: q.Seq, Last: q.Last})
		if err == nil && reply.Error == nil && !i.seesRecords(reply.Message.Subject) {
			return nil, errForAdmin
		}
		return raw, err
	}
	words := strings.Split(strings.Replace(call, "MSG.NEXT.", "NEXT.", 1), ".") // CONSUMER.VERB.STREAM.NAME, and maybe a filter
	if len(words) < 4 || words[0] != "CONSUMER" || !i.seesStream(words[2]) || !consumerName.MatchString(words[3]) {
		return nil, errNotOffered
	}
	verb, stream, name := words[1], words[2], words[3]
	if verb == "CREATE" {
		return s.create(i, stream, name, m.Data)
	}
	info, reply, err := s.ask("CONSUMER.INFO."+stream+"."+name, nil)
	switch {
	case err != nil || reply.Error != nil:
		return info, err
	case reply.Config.Metadata[inspectorKey] != string(i.role):
		return nil, errNotOffered
	case verb == "NEXT":
		body, _ := json.Marshal(apiQuery{Batch: min(max(q.Batch, 1), batchMax), NoWait: true}) // can't fail
		return nil, s.Conn.PublishRequest(s.subject("CONSUMER.MSG.NEXT."+stream+"."+name), m.Reply, body)
	case verb == "DELETE":
		info, _, err = s.ask("CONSUMER.DELETE."+stream+"."+name, nil)
	}
	return info, err
}

func (s Inspections) create(i inspector, stream, name string, body []byte) ([]byte, error) {
	request, err := i.consumer(stream, name, body)
	if err != nil {
		return nil, err
	}
	if _, reply, err := s.ask("STREAM.INFO."+stream, nil); err != nil {
		return nil, err
	} else if reply.State.Consumers >= consumersMax {
		return nil, errors.New("too many clients read this stream. Try again in five minutes")
	}
	raw, _, err := s.ask("CONSUMER.CREATE."+stream+"."+name, request)
	return raw, err
}
