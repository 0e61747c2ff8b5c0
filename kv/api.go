package kv

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/policy"
)

// api speaks the JetStream API over a plain connection. Every request is one message and one
// answer. No client library retries or hides anything.
type api struct {
	nc     *nats.Conn
	prefix string // "$JS.API", or the prefix of a domain

	// attempt limits one request. Before a leader exists, servers do not answer at all. So many
	// short attempts succeed sooner than one long attempt.
	attempt time.Duration
}

// call sends one request: req as JSON to the subject prefix.verb. It decodes the answer into resp.
func (a api) call(ctx context.Context, verb string, req, resp any) error {
	body, err := json.Marshal(req)
	if err != nil {
		return fmt.Errorf("%s: %w", verb, err)
	}
	ctx, cancel := context.WithTimeout(ctx, a.attempt)
	defer cancel()
	subject := a.prefix + "." + verb
	msg, err := request(ctx, a.nc, &nats.Msg{Subject: subject, Data: body}, ErrNoJetStream)
	if err == nil {
		err = decodeReply(msg.Data, resp)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", verb, err)
	}
	return nil
}

// request sends msg now, or fails if the connection is down. The connection would otherwise buffer
// msg and send it much later. nobody is the error for a subject without subscribers.
func request(ctx context.Context, nc *nats.Conn, msg *nats.Msg, nobody error) (*nats.Msg, error) {
	switch {
	case nc.IsClosed():
		return nil, fmt.Errorf("%w (%w)", ErrDisconnected, nats.ErrConnectionClosed)
	case !nc.IsConnected():
		return nil, ErrDisconnected
	}
	reply, err := nc.RequestMsgWithContext(ctx, msg)
	if err != nil {
		return nil, fromConn(nc, msg.Subject, nobody, err)
	}
	return reply, nil
}

func decodeReply(data []byte, resp any) error {
	var failed struct {
		Error *jetstream.APIError `json:"error"`
	}
	if err := json.Unmarshal(data, &failed); err != nil {
		return fmt.Errorf("%w: %w", errUnclear, err)
	}
	if failed.Error != nil {
		return fromAPI(failed.Error)
	}
	if err := json.Unmarshal(data, resp); err != nil {
		return fmt.Errorf("%w: %w", errUnclear, err)
	}
	return nil
}

// info asks the stream's leader. subjects selects the subjects to list; empty lists none. A
// clustered stream without a leader may answer from any replica, with an old state. info then fails
// with ErrNoQuorum.
func (a api) info(ctx context.Context, stream, subjects string) (*jetstream.StreamInfo, error) {
	var resp struct {
		jetstream.StreamInfo
		Total int `json:"total"` // number of subjects; one answer may hold fewer
	}
	req := struct {
		Subjects string `json:"subjects_filter,omitempty"`
	}{subjects}
	if err := a.call(ctx, "STREAM.INFO."+stream, req, &resp); err != nil {
		return nil, err
	}
	if resp.Cluster != nil && resp.Cluster.Leader == "" {
		return nil, fmt.Errorf("STREAM.INFO.%s: %w", stream, ErrNoQuorum)
	}
	if listed := len(resp.State.Subjects); resp.Total > listed {
		return nil, fmt.Errorf("STREAM.INFO.%s: %w: %d keys, more than the %d of one answer", stream, ErrRejected, resp.Total, listed)
	}
	return &resp.StreamInfo, nil
}

// getRequest selects one stored message: the last one of a subject (Last), or the first one of a
// subject (Next) from a sequence or a time on.
type getRequest struct {
	Last  string          `json:"last_by_subj,omitempty"`
	Next  string          `json:"next_by_subj,omitempty"`
	Seq   policy.Revision `json:"seq,omitempty"`
	Start *time.Time      `json:"start_time,omitempty"`
}

// stored is one message of a stream.
type stored struct {
	Subject string          `json:"subject"`
	Seq     policy.Revision `json:"seq"`
	Header  []byte          `json:"hdrs"`
	Data    []byte          `json:"data"`
}

// get reads one message through the stream's leader. It fails with
// errNoMessage if there is none.
func (a api) get(ctx context.Context, stream string, req getRequest) (stored, error) {
	var resp struct {
		Message *stored `json:"message"`
	}
	if err := a.call(ctx, "STREAM.MSG.GET."+stream, req, &resp); err != nil {
		return stored{}, err
	}
	if resp.Message == nil {
		return stored{}, fmt.Errorf("STREAM.MSG.GET.%s: %w: no message in it", stream, errUnclear)
	}
	return *resp.Message, nil
}

// following reads messages of a subject, which may have wildcards, from a sequence on. It sends n
// requests at once and returns at most n messages. end means that there are no more. The server
// could send many messages for one request, but it would keep all of them in memory for each
// reader.
func (a api) following(ctx context.Context, stream, subject string, from policy.Revision, n int) (found []stored, end bool, err error) {
	next, errs := make([]stored, n), make([]error, n)
	var wg sync.WaitGroup
	for i := range next {
		wg.Go(func() {
			next[i], errs[i] = a.get(ctx, stream, getRequest{Next: subject, Seq: from + policy.Revision(i)})
		})
	}
	wg.Wait()
	last := from - 1
	for i, m := range next {
		switch {
		case errors.Is(errs[i], errNoMessage):
			return found, true, nil
		case errs[i] != nil:
			return found, false, errs[i]
		case m.Seq > last:
			found, last = append(found, m), m.Seq
		}
	}
	return found, false, nil
}
