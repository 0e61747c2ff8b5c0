package keys

// What may a person see with the nats CLI? This file has no I/O.

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy/access"
)

// openRecords are the first words of the keys whose values a viewer may read. The status shows the same facts. All other records are for
// an admin: "config" has the arguments of start phases, "handover" the state of apps, "singleton" command lines, and "logins" the names of people.
var openRecords = []string{"app", "data", "drain", "forget", "identity", "job", "node", "pause", "permit", "run", "term", "voters"}

var errForAdmin = errors.New("this record needs the role admin")

// inspector is a person's role in one cluster.
type inspector struct {
	role    access.Role // Viewer or Admin
	cluster string
}

func (i inspector) bucket() string    { return "KV_regent_" + i.cluster }
func (i inspector) keyPrefix() string { return "$KV.regent_" + i.cluster + "." }

func (i inspector) seesStream(name string) bool {
	return name == i.bucket() || name == kv.HistoryStream(i.cluster)
}

// seesRecords reports whether the role may read all records that match a subject.
func (i inspector) seesRecords(subject string) bool {
	key, isKey := strings.CutPrefix(subject, i.keyPrefix())
	first, _, _ := strings.Cut(key, ".")
	return i.role == access.Admin || isKey && slices.Contains(openRecords, first)
}

// inspectorKey marks the consumers of a role. A person may use and delete no others.
const inspectorKey = "regent.role"

var (
	consumerName = lazy.Compile(`^[\w-]{1,64}$`)
	inboxEnd     = lazy.Compile(`^(\.[\w-]{1,64}){1,4}$`)
)

func (i inspector) isInbox(subject string) bool {
	end, ok := strings.CutPrefix(subject, cred.InspectionInbox(i.role, i.cluster))
	return ok && inboxEnd.MatchString(end)
}

// mayGetAnswer reports whether anything may be sent to the reply subject of a request. The person chooses that of a pull, and it
// counts in the cluster's account, where it could name a record. The server chooses all others.
func (i inspector) mayGetAnswer(call, reply string) bool {
	return !strings.HasPrefix(call, "CONSUMER.MSG.NEXT.") || i.isInbox(reply)
}

// consumerRequest creates a consumer.
type consumerRequest struct {
	Stream string                   `json:"stream_name"`
	Config jetstream.ConsumerConfig `json:"config"`
	Action string                   `json:"action"`
}

// consumer returns the request that a node sends in the place of a person's. It takes over only what to read, and where to begin.
// The consumer stores nothing on a disk, ends by itself, and delivers only to the role's own inbox.
func (i inspector) consumer(stream, name string, body []byte) (consumerRequest, error) {
	var asked consumerRequest
	if err := json.Unmarshal(body, &asked); err != nil {
		return asked, errors.New("the request is malformed")
	}
	a := asked.Config
	c := jetstream.ConsumerConfig{
		Name: name, DeliverPolicy: a.DeliverPolicy, OptStartSeq: min(a.OptStartSeq, 1<<60), OptStartTime: a.OptStartTime, HeadersOnly: a.HeadersOnly,
		FilterSubjects: slices.DeleteFunc(append(a.FilterSubjects, a.FilterSubject), func(s string) bool { return s == "" }),
		AckPolicy:      jetstream.AckNonePolicy, MemoryStorage: true, Replicas: 1, InactiveThreshold: 5 * time.Minute,
		Metadata: map[string]string{inspectorKey: string(i.role)},
	}
	if a.DeliverSubject != "" {
		if !i.isInbox(a.DeliverSubject) {
			return asked, fmt.Errorf("this login needs --inbox-prefix %s", cred.InspectionInbox(i.role, i.cluster))
		}
		c.DeliverSubject, c.IdleHeartbeat, c.InactiveThreshold = a.DeliverSubject, 5*time.Second, 10*time.Second
	}
	switch all := len(c.FilterSubjects) == 0 || slices.Equal(c.FilterSubjects, []string{i.keyPrefix() + ">"}); {
	case len(c.FilterSubjects) > 32 || slices.ContainsFunc(c.FilterSubjects, func(s string) bool { return len(s) > 1024 }):
		return asked, errors.New("the filter is too long")
	case c.OptStartTime != nil && (c.OptStartTime.Year() < 1970 || c.OptStartTime.Year() > 2200):
		return asked, errors.New("the start time is out of range")
	case stream != i.bucket(), i.role == access.Admin, c.HeadersOnly:
	case all:
		c.FilterSubjects = nil
		for _, first := range openRecords {
			c.FilterSubjects = append(c.FilterSubjects, i.keyPrefix()+first, i.keyPrefix()+first+".>")
		}
	case slices.ContainsFunc(c.FilterSubjects, func(s string) bool { return !i.seesRecords(s) }):
		return asked, errForAdmin
	}
	if len(c.FilterSubjects) == 1 {
		c.FilterSubject, c.FilterSubjects = c.FilterSubjects[0], nil
	}
	return consumerRequest{stream, c, "create"}, nil
}
