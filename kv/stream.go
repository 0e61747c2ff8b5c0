package kv

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy"
)

// stream is a client of one JetStream stream. Except in skim and feed, every request is one message and one answer, from the
// stream's leader. The client library is not used, because it retries and may ask any replica.
type stream struct {
	nc   *nats.Conn
	name string
	api  string // "$JS.API", or the prefix of a domain

	attempt, attemptMax time.Duration // see Options
	alternate           bool          // nc closes when its server is lost, and another connection replaces it
}

// request sends msg and decodes the answer into resp, which may be nil. It returns errNoSubscriber
// if nobody listens on the subject.
func (s stream) request(ctx context.Context, msg *nats.Msg, resp any, errNoSubscriber error) error {
	if !s.nc.IsConnected() && !s.nc.IsClosed() {
		return ErrDisconnected // the connection would buffer msg and send it much later
	}
	reply, err := s.nc.RequestMsgWithContext(ctx, msg)
	if err == nil {
		return decodeReply(reply.Data, resp)
	}
	if errors.Is(context.Cause(ctx), context.DeadlineExceeded) && errors.Is(err, context.Canceled) { // see limitAttempt
		err = context.DeadlineExceeded
	}
	class := ErrDisconnected
	switch last := s.nc.LastError(); {
	case s.alternate && errors.Is(err, nats.ErrConnectionClosed):
		return ErrDisconnected
	case errors.Is(err, nats.ErrNoResponders):
		class = errNoSubscriber
	case errors.Is(err, nats.ErrMaxPayload):
		class = ErrTooLarge
	case !isAny(err, context.DeadlineExceeded, context.Canceled, nats.ErrTimeout):
	case errors.Is(last, nats.ErrPermissionViolation) && s.forbids(last, msg.Subject):
		class, err = ErrNoRights, last // a forbidden request gets no answer
	case s.nc.IsConnected():
		class = ErrNoAnswer
	}
	return fmt.Errorf("%w (%w)", class, err)
}

// forbids reports whether a permission violation is about the subject of a request, or about the subscription for all replies.
func (s stream) forbids(violation error, subject string) bool {
	inbox, text := s.nc.NewRespInbox(), violation.Error()
	replies := inbox[:strings.LastIndexByte(inbox, '.')] + ".*"
	return strings.Contains(text, `"`+subject+`"`) || strings.Contains(text, `"`+replies+`"`)
}

func decodeReply(data []byte, resp any) error {
	var head struct{ Error *jetstream.APIError }
	err := json.Unmarshal(data, &head)
	if err == nil && head.Error != nil {
		return fmt.Errorf("%w (%w)", cmp.Or(apiErrors[head.Error.ErrorCode], ErrRejected), head.Error)
	}
	if err == nil {
		err = json.Unmarshal(data, &resp)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", errUnclear, err)
	}
	return nil
}

// call sends req as JSON to a verb of the JetStream API.
func (s stream) call(ctx context.Context, verb string, req, resp any) error {
	body, err := json.Marshal(req)
	if err != nil {
		return err
	}
	ctx, cancel := s.limitAttempt(ctx)
	defer cancel()
	err = s.request(ctx, &nats.Msg{Subject: s.api + "." + verb, Data: body}, resp, ErrNoJetStream)
	switch { // operators read these errors, so name the verb only if the error itself explains nothing
	case errors.Is(err, ErrNoQuorum):
		return ErrNoQuorum
	case isAny(err, ErrRejected, errUnclear, ErrNoRights):
		return wrap(err, "%s", verb)
	}
	return err
}

// limitAttempt returns the context for one request. On a slow link, the answer may still be under way when the usual time is over.
// So the request also waits for the answer to a ping: a server sends that answer after all earlier ones, even during an election.
func (s stream) limitAttempt(ctx context.Context) (context.Context, func()) {
	ctx, cancel := context.WithTimeout(ctx, max(s.attempt, s.attemptMax))
	if s.attemptMax <= s.attempt {
		return ctx, cancel
	}
	ctx, expire := context.WithCancelCause(ctx)
	late := time.AfterFunc(s.attempt, func() {
		defer expire(context.DeadlineExceeded)
		const delivery = 10 * time.Millisecond // the client hands over a pong sooner than an answer
		if s.nc.FlushWithContext(ctx) == nil {
			async.Sleep(ctx, delivery)
		}
	})
	return ctx, func() { late.Stop(); cancel() }
}

// object is the JSON body of a request to the JetStream API.
type object map[string]any

// publish sends msg once and returns its sequence.
func (s stream) publish(ctx context.Context, msg *nats.Msg) (uint64, error) {
	var ack jetstream.PubAck
	if err := s.request(ctx, msg, &ack, ErrNoQuorum); err != nil {
		return 0, err
	}
	if ack.Stream != s.name || ack.Sequence == 0 {
		return 0, fmt.Errorf("%w: acknowledged by stream %q", errUnclear, ack.Stream)
	}
	return ack.Sequence, nil
}

// publishAll is like publish for each message, but waits only once.
func (s stream) publishAll(ctx context.Context, messages []*nats.Msg) error {
	acks, inbox := make(chan *nats.Msg, len(messages)), s.nc.NewInbox()
	sub, err := s.nc.ChanSubscribe(inbox, acks)
	if err != nil {
		return ErrDisconnected
	}
	defer func() { _ = sub.Unsubscribe() }()
	for _, msg := range messages {
		if msg.Reply = inbox; s.nc.PublishMsg(msg) != nil {
			return ErrDisconnected
		}
	}
	for range messages {
		select {
		case <-ctx.Done():
			return ErrNoAnswer
		case ack := <-acks:
			if len(ack.Data) == 0 { // nobody listens on the subject
				return ErrNoQuorum
			}
			if err := decodeReply(ack.Data, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// info returns the stream's settings and state, and the subjects that match the filter, if there is one.
func (s stream) info(ctx context.Context, filter string) (*jetstream.StreamInfo, error) {
	var resp struct {
		jetstream.StreamInfo
		Total int // number of subjects; one answer may hold fewer
	}
	verb := "STREAM.INFO." + s.name
	switch err := s.call(ctx, verb, object{"subjects_filter": filter}, &resp); {
	case err != nil:
		return nil, err
	case resp.Cluster != nil && resp.Cluster.Leader == "": // a follower has answered, and its state may be old
		return nil, ErrNoQuorum
	case resp.Total > len(resp.State.Subjects):
		return nil, fmt.Errorf("%s: %w: there are %d keys, but one answer holds only %d", verb, ErrRejected, resp.Total, len(resp.State.Subjects))
	}
	return &resp.StreamInfo, nil
}

func (s stream) create(ctx context.Context, config jetstream.StreamConfig) error {
	return s.call(ctx, "STREAM.CREATE."+s.name, config, nil)
}

func (s stream) update(ctx context.Context, config jetstream.StreamConfig) error {
	return s.call(ctx, "STREAM.UPDATE."+s.name, config, nil)
}

func (s stream) remove(ctx context.Context) error {
	return s.call(ctx, "STREAM.DELETE."+s.name, object{}, nil)
}

// message is one message of a stream. Seq 0 means that there is no such message.
type message struct {
	Subject string
	Seq     policy.Revision
	Data    []byte
	Time    time.Time // when the server stored the message; unset if it was republished
	header  nats.Header
	unread  bool // a snapshot has skipped the message: Data is unset, and the true Seq may be lower
}

func (s stream) get(ctx context.Context, req object) (message, error) {
	var resp struct {
		Message struct {
			message
			Hdrs []byte
		}
	}
	m := &resp.Message
	switch err := s.call(ctx, "STREAM.MSG.GET."+s.name, req, &resp); {
	case errors.Is(err, errNotFound):
		return message{}, nil
	case err != nil:
		return message{}, err
	case m.Seq == 0:
		return message{}, fmt.Errorf("read %s: %w: the reply contains no stored message", s.name, errUnclear)
	}
	m.header, _ = nats.DecodeHeadersMsg(m.Hdrs) // unreadable headers are ignored
	return m.message, nil
}

func (s stream) last(ctx context.Context, subject string) (message, error) {
	return s.get(ctx, object{"last_by_subj": subject})
}

// after reads the first message of a subject after a sequence. The subject may have wildcards.
func (s stream) after(ctx context.Context, subject string, seq policy.Revision) (message, error) {
	return s.get(ctx, object{"next_by_subj": subject, "seq": seq + 1})
}

// scan calls a function for all messages of a subject after seq. It sends up to maxParallel requests at
// once, so that a distant client can catch up. The server could send many messages for one
// request, but would keep them all in memory.
func (s stream) scan(ctx context.Context, subject string, seq policy.Revision, maxParallel int, each func(message) error) error {
	for news := 0; ; {
		n := min(max(4*news, 1), maxParallel) // where the messages are far apart, all requests find the same one
		found, errs := make([]message, n), make([]error, n)
		news = 0
		async.Each(found, func(i int, _ message) { found[i], errs[i] = s.after(ctx, subject, seq+policy.Revision(i)) })
		for i, m := range found {
			if m.Seq == 0 {
				return errs[i] // nil at the end of the stream
			}
			if m.Seq <= seq {
				continue // several requests have found this message
			}
			seq, news = m.Seq, news+1
			if err := each(m); err != nil {
				return err
			}
		}
	}
}
