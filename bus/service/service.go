package service

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Name is the name of the micro service.
const Name = "regent"

// Keys of an instance's metadata.
const (
	MetaNode    = "node"
	MetaCluster = "cluster"
	MetaSession = "session"
	MetaVersion = "version" // the program's own version; the service's version must be a semantic one
)

// Limits of a service.
const (
	requestMax  = 512 << 10 // bytes of one request; enough for a specification of thousands of apps, which must fit into a record
	parallelMax = 256       // requests of one verb at a time; further ones get CodeUnavailable
	loginMax    = 64        // the part of parallelMax that one login may use
)

// flushMax limits the wait for a slow or lost server.
const flushMax = time.Second

// Control does the work of a request.
type Control interface {
	// Do answers a valid request. reply is encoded as a JSON object; nil is an empty object. Do may
	// block for long, but must return soon after ctx is done. Return an *Error or a
	// *machine.Refusal to choose the code. Any other error becomes CodeInternal.
	Do(ctx context.Context, verb string, request json.RawMessage) (reply any, err error)
}

// Options of a service.
type Options struct {
	Conn    *nats.Conn
	Cluster bus.Cluster
	Node    node.Name
	Session policy.Session // empty: no session yet
	Version string
	Verbs   []Verb // nil: Verbs()
	Control Control
	Logger  *slog.Logger // nil: no log

	// CanWrite reports whether the node can write the records now. nil: it always can.
	CanWrite func() bool

	// OnBusy, if set, is called for each request that is refused because there are too many.
	OnBusy func()
}

// Service is the service of one node.
type Service struct {
	o         Options
	endpoints []*endpoint
	asked     counter
	attempts  attempts
	waiters   sync.Map // *waiter by headerRequest

	ctx  context.Context // context of all requests; ends with Stop
	end  context.CancelCauseFunc
	work sync.WaitGroup // running requests

	mu      sync.Mutex
	stopped bool
	running micro.Service
	subs    []*nats.Subscription
}

// endpoint is one verb of the service.
type endpoint struct {
	verb Verb

	mu      sync.Mutex     // guards running and byLogin
	running int            // running requests
	byLogin map[string]int // running requests of each login

	writing sync.Mutex // encodes one reply at a time: the status of a large cluster needs much CPU time

	failed atomic.Uint64
	busy   atomic.Uint64
}

// acquire counts a new request, or refuses it if too many are running.
func (e *endpoint) acquire(login string) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.running == parallelMax || login != "" && e.byLogin[login] == loginMax {
		e.busy.Add(1)
		return &Error{CodeUnavailable, fmt.Sprintf("busy: %d requests of this kind are being done", e.running)}
	}
	e.running++
	e.byLogin[login]++
	return nil
}

func (e *endpoint) release(login string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.running--
	if e.byLogin[login]--; e.byLogin[login] == 0 {
		delete(e.byLogin, login)
	}
}

func (e *endpoint) active() int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.running
}

// errStopping is the cause when Stop cancels requests.
var errStopping = errors.New("the node is stopping")

// Start starts the service.
func Start(o Options) (*Service, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Verbs == nil {
		o.Verbs = Verbs()
	}
	if o.OnBusy == nil {
		o.OnBusy = func() {}
	}
	s := &Service{o: o}
	s.ctx, s.end = context.WithCancelCause(context.Background())
	for _, v := range o.Verbs {
		s.endpoints = append(s.endpoints, &endpoint{verb: v, byLogin: map[string]int{}})
	}
	running, err := s.announce(o.Session)
	if err != nil {
		s.end(err)
		return nil, err
	}
	s.running = running
	if err := errors.Join(s.subscribeLogins(), s.subscribeSigns()); err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	return s, nil
}

// announce starts a micro service whose metadata contain session.
func (s *Service) announce(session policy.Session) (micro.Service, error) {
	running, err := micro.AddService(s.o.Conn, s.config(session))
	if err != nil {
		return nil, fmt.Errorf("start service %q: %w", Name, err)
	}
	for _, e := range s.endpoints {
		subject := s.o.Cluster.API(s.o.Node, e.verb.Name)
		handler := micro.HandlerFunc(func(r micro.Request) { s.handle(e, r) })
		if err := running.AddEndpoint(e.verb.Name, handler, micro.WithEndpointSubject(subject)); err != nil {
			return nil, errors.Join(fmt.Errorf("endpoint %q: %w", e.verb.Name, err), running.Stop())
		}
	}
	return running, nil
}

func (s *Service) config(session policy.Session) micro.Config {
	return micro.Config{
		Name: Name, Version: semantic(s.o.Version), Description: "distributed applications: node " + string(s.o.Node),
		Metadata: map[string]string{
			MetaNode: string(s.o.Node), MetaCluster: string(s.o.Cluster),
			MetaSession: string(session), MetaVersion: s.o.Version,
		},
		StatsHandler: s.stats,
	}
}

// SetSession changes the session in the metadata. The library can't change metadata, so SetSession
// starts a second instance and then stops the first. No request is lost, and running requests
// continue.
func (s *Service) SetSession(session policy.Session) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return errStopping
	}
	running, err := s.announce(session)
	if err != nil {
		return err
	}
	// The server must know the new instance before the old one stops. Otherwise a request between
	// the two would reach nobody.
	if err := s.o.Conn.FlushTimeout(flushMax); err != nil {
		s.o.Logger.Debug("service", "cause", err)
	}
	old := s.running
	s.running = running
	return old.Stop()
}

// Stop refuses new requests, cancels the running ones, and returns when all are answered.
func (s *Service) Stop() error {
	s.mu.Lock()
	s.stopped = true
	err := s.running.Stop()
	for _, sub := range s.subs {
		_ = sub.Unsubscribe() // fails only if the connection is gone
	}
	s.mu.Unlock()
	s.end(errStopping)
	s.work.Wait()
	return err
}

// handle runs on the goroutine of the subscription and must not block: the next request waits for
// it.
//
// The answer to accepted work doesn't use r, because the library reads r's fields when handle
// returns.
func (s *Service) handle(e *endpoint, r micro.Request) {
	err := s.accept(e, r.Data(), r.Reply(), nats.Header(r.Headers()), Asker{})
	if err == nil {
		return
	}
	failure := errorOf(err)
	e.failed.Add(1)
	if err := r.Error(strconv.Itoa(failure.Code), oneLine(failure.Description), errorReply("", failure).Data); err != nil {
		s.unanswered(e, err)
	}
}

// accept checks a request and starts it.
func (s *Service) accept(e *endpoint, data []byte, replyTo string, header nats.Header, who Asker) error {
	if len(data) > requestMax {
		return badRequest(fmt.Sprintf("the request has more than %d bytes", requestMax))
	}
	if !bus.Awaited(replyTo) {
		return badRequest("nobody waits for the answer")
	}
	if err := e.verb.check(data); err != nil {
		return err
	}
	r := request{e: e, data: data, who: who, to: address{replyTo, header.Get(headerAccepts) == encodingGzip}}
	if name := header.Get(headerRequest); name != "" && e.verb.Name != VerbStatus {
		if len(name) > nameMax {
			return badRequest(fmt.Sprintf("%s has more than %d bytes", headerRequest, nameMax))
		}
		r.name = fmt.Sprintf("%s %s %s %x", who.Key, e.verb.Name, name, sha256.Sum256(data)) // other data is another command
		r.given = name
		a, do := s.attempts.begin(r.name, r.to, time.Now())
		if a.done {
			s.begin(func() { s.answer(e, r.to, a.reply, a.err) })
		}
		if !do {
			return nil
		}
	}
	err := e.acquire(who.Key)
	if err != nil {
		s.o.OnBusy()
	} else if !s.begin(func() { s.do(r) }) {
		e.release(who.Key)
		err = &Error{CodeUnavailable, errStopping.Error()}
	}
	if err != nil && r.name != "" {
		s.attempts.end(r.name, nil, err)
	}
	return err
}

// request is a request that is running.
type request struct {
	e     *endpoint
	data  []byte
	who   Asker
	to    address
	given string // headerRequest; may be empty
	name  string // given, with the sender and the content
}

// begin runs work on a goroutine that Stop waits for. It returns false if the service has stopped.
func (s *Service) begin(work func()) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stopped {
		s.work.Go(work)
	}
	return !s.stopped
}

func (s *Service) do(r request) {
	defer r.e.release(r.who.Key)
	ctx := context.WithValue(s.ctx, askerKey{}, r.who)
	if r.name != "" {
		ctx = context.WithValue(ctx, firstKey{}, func() bool { return s.attempts.note(r.name) })
		var done func()
		ctx, done = s.whileCallerWaits(ctx, r.given)
		defer done()
	}
	reply, err := s.o.Control.Do(ctx, r.e.verb.Name, normal(r.data))
	if err != nil && s.ctx.Err() != nil {
		err = &Error{CodeUnavailable, errStopping.Error()}
	}
	if r.name != "" {
		r.to = s.attempts.end(r.name, reply, err)
	}
	s.answer(r.e, r.to, reply, err)
}

// message encodes the reply, and compresses it if it is large.
func (e *endpoint) message(to address, reply any) (*nats.Msg, error) {
	e.writing.Lock()
	defer e.writing.Unlock()
	data, err := encodeReply(reply)
	if err != nil {
		return nil, err
	}
	msg := nats.NewMsg(to.subject)
	if msg.Data = data; to.zip && len(data) >= gzipFrom {
		err = compress(msg)
	}
	return msg, err
}

func (s *Service) answer(e *endpoint, to address, reply any, err error) {
	var msg *nats.Msg
	if err == nil && to.subject != "" {
		msg, err = e.message(to, reply)
	}
	if err != nil {
		e.failed.Add(1)
		msg = errorReply(to.subject, errorOf(err))
	}
	if to.subject == "" {
		return // nobody waits for the answer
	}
	err = s.o.Conn.PublishMsg(msg)
	if errors.Is(err, nats.ErrMaxPayload) {
		e.failed.Add(1)
		err = s.o.Conn.PublishMsg(errorReply(to.subject, tooLarge(len(msg.Data), s.o.Conn.MaxPayload(), to.zip)))
	}
	if err != nil {
		s.unanswered(e, err)
	}
}

func (s *Service) unanswered(e *endpoint, err error) {
	s.o.Logger.Warn("request not answered", "verb", e.verb.Name, "cause", err)
}

// encodeReply encodes a reply and adds "schema", unless the reply has one.
func encodeReply(reply any) ([]byte, error) {
	if reply == nil {
		reply = struct{}{}
	}
	data, err := json.Marshal(reply)
	if err != nil {
		return nil, fmt.Errorf("encode reply: %w", err)
	}
	var has struct{ Schema *int }
	if err := json.Unmarshal(data, &has); err != nil || !isObject(data) {
		return nil, fmt.Errorf("encode reply: %T is not a JSON object", reply)
	}
	if has.Schema != nil {
		return data, nil
	}
	head := fmt.Appendf(nil, `{"schema":%d`, Schema)
	if len(data) > len(`{}`) {
		head = append(head, ',')
	}
	return append(head, data[1:]...), nil
}

// stats returns the extra numbers for "nats micro stats regent". The NATS library measures a request only until handle returns, and the work usually goes on after that.
func (s *Service) stats(shown *micro.Endpoint) any {
	for _, e := range s.endpoints {
		if e.verb.Name == shown.Name {
			return struct {
				Active int    `json:"active"`
				Failed uint64 `json:"failed"`
				Busy   uint64 `json:"busy"`
			}{e.active(), e.failed.Load(), e.busy.Load()}
		}
	}
	return nil
}
