package service

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/policy/access"
)

// Asker is the sender of a request. The zero Asker is in the cluster's own account, so this sender
// has the cookie.
type Asker struct {
	Key string // public key of the login; the NATS servers let only its owner use the subject

	// Hidden: the client's headers make the server's header unreliable. Name and From are empty then.
	Hidden bool

	Name string // name of the login, if its token has one
	From string // the client's address; for a client on the same machine as its server, the name of the server
}

// Requests that one login may send to a node in one second. The limits stop one login from blocking
// others, and from filling the history, which records commands. Requests above the limit get an
// error. They are not ignored, because the NATS server remembers a request until it is answered.
const (
	statusMax  = 100
	commandMax = 10 // for each verb
)

// pendingMax is how many unread requests of a verb may wait. Further ones are lost.
const pendingMax = 10_000

// counter counts the requests of each login in the current second.
type counter struct {
	mu     sync.Mutex
	second int64
	asked  map[string]int
}

func (c *counter) add(verb, key string, now time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := now.Unix(); s != c.second {
		c.second, c.asked = s, map[string]int{}
	}
	most := commandMax
	switch verb {
	case VerbRecord: // only for the cookie; the command itself would run anyway
		return nil
	case VerbStatus:
		most = statusMax
	}
	if c.asked[verb+key]++; c.asked[verb+key] > most {
		return &Error{CodeUnavailable, fmt.Sprintf("busy: this login has sent more than %d requests in a second", most)}
	}
	return nil
}

// subscribeLogins answers requests of logins with a role. It doesn't use the micro service library,
// because the library hides the length of a message, which askerOf needs.
func (s *Service) subscribeLogins() error {
	verbs := access.Holder.Verbs()
	for _, e := range s.endpoints {
		if !slices.Contains(verbs, e.verb.Name) {
			continue
		}
		sub, err := s.o.Conn.Subscribe(s.o.Cluster.APIAs(s.o.Node, e.verb.Name, "*"), func(m *nats.Msg) {
			err := s.asked.add(e.verb.Name, m.Subject[strings.LastIndexByte(m.Subject, '.')+1:], time.Now())
			if err != nil {
				s.o.OnBusy()
			} else {
				err = s.accept(e, m.Data, m.Reply, m.Header, s.askerOf(m))
			}
			if err != nil {
				s.answer(e, address{subject: m.Reply}, nil, err)
			}
		})
		if err == nil {
			err = sub.SetPendingLimits(pendingMax, pendingMax*1024)
		}
		if err != nil {
			return fmt.Errorf("answer %s to people: %w", e.verb.Name, err)
		}
		s.subs = append(s.subs, sub)
	}
	return nil
}

// requestInfo is the header in which a NATS server describes the sender of a request from another
// account.
const requestInfo = "Nats-Request-Info"

// traceHeader asks an external NATS for a trace. The server then rewrites the headers in a way that
// lets a client replace requestInfo. Afterwards the message ends with this header.
const traceHeader = "Nats-Trace-Dest"

// hiddenMin is the length of the shortest header that a server adds.
const hiddenMin = len(traceHeader + ": trace disabled\r\n")

// slackMax is how many bytes too much nats.Msg.Size can count for the first and the last header
// line, unless the first one has a status.
const slackMax = 4

// askerOf reads who sent a request. The server adds its header to the headers of the client. The
// server and the client library read malformed headers differently. So a client could hide the
// server's header and add a false one. But then the message is longer than the part that the
// library could read, and askerOf ignores the header.
func (s *Service) askerOf(m *nats.Msg) Asker {
	subject, err := s.o.Cluster.Parse(m.Subject)
	if err != nil || len(subject.Parts) < 2 {
		return Asker{Key: m.Subject} // a key that nobody has
	}
	a := Asker{Key: subject.Parts[1]}
	read := nats.Msg{Subject: m.Subject, Reply: m.Reply, Header: m.Header, Data: m.Data}
	said := m.Header.Values(requestInfo)
	var info struct {
		Name   string `json:"name_tag"`
		Host   string `json:"host"`
		Server string `json:"server"`
	}
	most := read.Size() - slackMax // least number of bytes that the headers we read took in the message
	unusual := false
	for key, values := range m.Header {
		// After a line without an end, the server's header becomes a part of that line.
		swallowed := key != requestInfo && strings.Contains(strings.ToLower(key+strings.Join(values, "")), strings.ToLower(requestInfo))
		unusual = unusual || swallowed || key == traceHeader || key == "Status"
		most -= 2 * len(values) // the library counts a blank and a CR for each value, which may be missing in the message
	}
	a.Hidden = unusual || len(said) != 1 || m.Size() >= most+hiddenMin || json.Unmarshal([]byte(said[0]), &info) != nil
	if a.Hidden {
		return a
	}
	a.Name, a.From = info.Name, info.Host
	if ip := net.ParseIP(info.Host); ip != nil && ip.IsLoopback() && info.Server != "" {
		a.From = info.Server
	}
	return a
}

type askerKey struct{}

// AskerOf returns the sender of the request that ctx belongs to.
func AskerOf(ctx context.Context) Asker {
	a, _ := ctx.Value(askerKey{}).(Asker)
	return a
}
