// Package service (not for users) carries requests from a [Client] to a node, and the replies back. Each node is an
// instance of the NATS micro service "regent", so any NATS client can control it: see docs/nats.md.
//
// A request that blocks does not delay other requests. While the node is connected, it answers
// every request that it has accepted, at the latest when the service stops.
//
// Only the names in the API of package manager are meant for users.
package service

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/access/requests"
	"github.com/regent/regent/policy/node"
)

const serviceName = "regent"

// Limits for each verb. They stop one login from blocking others, and from filling the history. A
// request above a limit gets an error reply instead of being dropped, because unanswered requests use
// memory in the NATS server.
const (
	parallelMax      = 256    // running requests
	loginParallelMax = 64     // running requests of one login
	pendingMax       = 10_000 // unread requests of logins; further ones are lost
)

// Options configure a Service. All fields except External are required.
type Options struct {
	Conn    *nats.Conn
	Cluster bus.Cluster
	Node    node.Name
	Version string
	Logger  *slog.Logger

	// Handle carries out a valid request. It may block, but must return soon after ctx ends. An
	// *Error or a machine.RefusalKind in err chooses the code; other errors get CodeInternal.
	Handle func(ctx context.Context, c Call) (reply any, err error)

	CanWrite func() bool // reports whether the node can write to the store now
	OnBusy   func()      // called for each request above a limit

	IsCookieKey func(key string) bool // may be nil

	// External says that the NATS server may limit subscriptions. If there are too few, all verbs share one. A flood of
	// one verb can then delay the others.
	External bool
}

// Call is a request that a node has received.
type Call struct {
	Request
	Asker Asker
	job   *job
}

// Service answers the requests to one node.
type Service struct {
	opts    Options
	ctx     context.Context // ends with Stop
	cancel  context.CancelFunc
	work    sync.WaitGroup
	subs    []*nats.Subscription
	shared  bool     // all verbs share one subscription
	callers sync.Map // *caller of each running request, by the ID of the request

	instanceMu sync.Mutex
	instance   micro.Service

	statusMu sync.Mutex // held to encode a status, which is expensive in a large cluster

	mu      sync.Mutex
	running map[quota]int
	second  int64         // the current second of the rate limit, as Unix time
	recent  map[quota]int // number of requests in the current second
	jobs    map[jobKey]*job
	swept   time.Time // when old jobs were last removed
}

// quota is a group of requests that share one limit. An empty login stands for all senders together.
type quota struct{ verb, login string }

var errStopping = Errorf(CodeUnavailable, "the node is stopping")

// Start starts the service.
func Start(opts Options) (_ *Service, err error) {
	s := &Service{opts: opts, running: map[quota]int{}, jobs: map[jobKey]*job{}}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.shared = opts.External && bus.CheckSubscriptions(opts.Conn, bus.NodeSubscriptions+3*len(verbs)) != nil
	if s.instance, err = s.addInstance(""); err != nil {
		return nil, err
	}
	err = s.subscribe(opts.Cluster.Ping(opts.Node), s.receiveKeepalive)
	ofLogins := access.Holder.Verbs()
	for _, subject := range s.subjects(ofLogins) {
		if err != nil {
			break
		}
		err = s.subscribe(subject+".*", func(m *nats.Msg) {
			if verb := s.verbOf(m.Subject); slices.Contains(ofLogins, verb) {
				s.receiveFromLogin(verb, m)
			}
		})
	}
	if err != nil {
		return nil, errors.Join(err, s.Stop())
	}
	return s, nil
}

// subjects returns the subjects on which the node receives these verbs.
func (s *Service) subjects(verbs []string) (all []string) {
	if s.shared {
		return []string{s.opts.Cluster.API(s.opts.Node, "") + "*"}
	}
	for _, verb := range verbs {
		all = append(all, s.opts.Cluster.API(s.opts.Node, verb))
	}
	return all
}

func (s *Service) verbOf(subject string) string {
	verb, _, _ := strings.Cut(strings.TrimPrefix(subject, s.opts.Cluster.API(s.opts.Node, "")), ".")
	return verb
}

func (s *Service) subscribe(subject string, receive nats.MsgHandler) error {
	sub, err := s.opts.Conn.Subscribe(subject, receive)
	if err != nil {
		return fmt.Errorf("subscribe to %s: %w", subject, err)
	}
	s.subs = append(s.subs, sub)
	return sub.SetPendingLimits(pendingMax, pendingMax*1024)
}

func (s *Service) addInstance(session policy.Session) (micro.Service, error) {
	o := s.opts
	config := micro.Config{
		Name:        serviceName,
		Version:     strings.TrimPrefix(o.Version, "v"),
		Description: "distributed applications: node " + string(o.Node),
		Metadata: map[string]string{
			"node": string(o.Node), "cluster": string(o.Cluster), "session": string(session), "version": o.Version,
		},
	}
	instance, err := micro.AddService(o.Conn, config)
	if errors.Is(err, micro.ErrConfigValidation) { // the library accepts only semantic versions
		config.Version = "0.0.0"
		instance, err = micro.AddService(o.Conn, config)
	}
	if err != nil {
		return nil, fmt.Errorf("start the NATS service: %w", err)
	}
	known := Verbs()
	receive := micro.HandlerFunc(func(r micro.Request) {
		if verb := s.verbOf(r.Subject()); slices.Contains(known, verb) {
			s.receive(verb, r)
		}
	})
	for _, subject := range s.subjects(known) {
		verb := strings.Replace(s.verbOf(subject), "*", "all", 1)
		if err := instance.AddEndpoint(verb, receive, micro.WithEndpointSubject(subject)); err != nil {
			return nil, errors.Join(fmt.Errorf("add endpoint %q: %w", verb, err), instance.Stop())
		}
	}
	return instance, nil
}

// SetSession changes the session in the metadata. The library can't change metadata, so SetSession
// starts a second instance and then stops the first. Running requests continue.
func (s *Service) SetSession(session policy.Session) error {
	s.instanceMu.Lock()
	defer s.instanceMu.Unlock()
	if s.ctx.Err() != nil {
		return errStopping
	}
	next, err := s.addInstance(session)
	if err != nil {
		return err
	}
	old := s.instance
	s.instance = next
	if s.opts.Conn.FlushTimeout(time.Second) == nil { // so that the server always knows at least one of the two instances
		return old.Stop()
	}
	// A reconnect renews even the subscriptions that nats.go is draining, and the server never learns of their end.
	// It would then give half of all requests to the old instance.
	go func() {
		for bus.Sleep(s.ctx, time.Second) && !s.opts.Conn.IsConnected() {
		}
		_ = old.Stop() // fails only if the connection is closed
	}()
	return nil
}

// Stop refuses new requests, cancels the running ones, and returns when all are answered.
func (s *Service) Stop() error {
	s.instanceMu.Lock()
	defer s.instanceMu.Unlock()
	err := s.instance.Stop()
	for _, sub := range s.subs {
		_ = sub.Unsubscribe() // fails only if the connection is closed
	}
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.work.Wait()
	return err
}

// receive handles a request from the cluster's own account.
func (s *Service) receive(verb string, r micro.Request) {
	m := &nats.Msg{Reply: r.Reply(), Header: nats.Header(r.Headers()), Data: r.Data()}
	asker, err := representedSender(m)
	if asker.Key != "" && err == nil {
		err = s.limitRate(quota{verb, asker.Key})
	}
	if err == nil {
		err = s.accept(verb, m, asker)
	}
	if err != nil {
		reply := encodeError(err) // r.Error also counts the error for "nats micro stats"
		_ = r.Error(reply.Header.Get(micro.ErrorCodeHeader), reply.Header.Get(micro.ErrorHeader), reply.Data)
	}
}

// receiveFromLogin handles a request from a login with a role. It bypasses the NATS micro library,
// because that library hides a message's original length. identifySender needs the length to detect
// forged headers.
func (s *Service) receiveFromLogin(verb string, m *nats.Msg) {
	key := m.Subject[strings.LastIndexByte(m.Subject, '.')+1:]
	err := s.limitRate(quota{verb, key})
	if err == nil {
		err = s.accept(verb, m, identifySender(m, key))
	}
	if err != nil && m.Reply != "" {
		s.answer(verb, address{subject: m.Reply}, nil, err)
	}
}

func (s *Service) limitRate(q quota) error {
	limit := requests.CommandRate
	switch q.verb {
	case VerbRecord: // only people with the cookie can send this verb; a limit would leave commands out of the history
		return nil
	case VerbStatus, VerbLogs:
		limit = requests.StatusRate
	case VerbStart, VerbStop, VerbTakeover:
		if s.opts.IsCookieKey != nil && s.opts.IsCookieKey(q.login) {
			limit = requests.CookieRate
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := time.Now().Unix(); now != s.second {
		s.second, s.recent = now, map[quota]int{}
	}
	if s.recent[q]++; s.recent[q] > limit {
		s.opts.OnBusy()
		return Errorf(CodeUnavailable, "busy: this login has sent more than %d requests in a second", limit)
	}
	return nil
}

// accept checks a request and starts it. It must not block, because the next request waits for it.
func (s *Service) accept(verb string, m *nats.Msg, asker Asker) error {
	request, err := parseRequest(verb, m.Data)
	key := keyOf(quota{verb, asker.Key}, m)
	switch {
	case !bus.Awaited(m.Reply):
		return Errorf(CodeBadRequest, "nobody waits for the answer")
	case err != nil:
		return Errorf(CodeBadRequest, "%v", err)
	case len(key.id) > idMax:
		return Errorf(CodeBadRequest, "%s has more than %d bytes", headerID, idMax)
	}
	to := address{m.Reply, m.Header.Get(headerAccepts) == "gzip"}

	s.mu.Lock()
	defer s.mu.Unlock()
	j := s.jobFor(key)
	j.replyTo = to
	switch all := s.running[quota{verb: verb}]; {
	case s.ctx.Err() != nil:
		return errStopping
	case j.state == jobRunning: // the answer will go to the new address
	case j.state == jobDone:
		s.work.Go(func() { s.answer(verb, to, j.reply, j.err) })
	case all == parallelMax, asker.Key != "" && s.running[key.quota] == loginParallelMax:
		s.opts.OnBusy()
		return Errorf(CodeUnavailable, "busy: the node works on %d other %s requests", all, verb)
	default:
		j.state = jobRunning
		s.addRunning(key.quota, 1)
		s.work.Go(func() { s.run(Call{request, asker, j}, key) })
	}
	return nil
}

// addRunning adds n to the running requests of the login, and to the total. The caller holds s.mu.
func (s *Service) addRunning(q quota, n int) {
	if s.running[q] += n; s.running[q] == 0 {
		delete(s.running, q)
	}
	if q.login != "" {
		s.running[quota{verb: q.verb}] += n
	}
}

func (s *Service) run(c Call, key jobKey) {
	ctx, cancel := context.WithCancelCause(s.ctx)
	defer cancel(nil)
	if key.id != "" {
		s.watchCaller(ctx, c.job, key.id, cancel)
	}
	reply, err := s.opts.Handle(ctx, c)
	if err != nil && s.ctx.Err() != nil {
		err = errStopping
	}
	to := s.finish(c.job, reply, err)
	s.answer(c.Verb, to, reply, err)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.addRunning(key.quota, -1)
}

// address says where a reply goes, and whether it may be compressed.
type address struct {
	subject string
	mayZip  bool
}

func (s *Service) answer(verb string, to address, reply any, failure error) {
	var msg *nats.Msg
	switch {
	case failure != nil:
		msg = encodeError(failure)
	case verb == VerbStatus:
		s.statusMu.Lock()
		msg = encodeReply(reply, to.mayZip)
		s.statusMu.Unlock()
	default:
		msg = encodeReply(reply, to.mayZip)
	}
	msg.Subject = to.subject
	err := s.opts.Conn.PublishMsg(msg)
	if errors.Is(err, nats.ErrMaxPayload) {
		if brief := withLessOfJobs(reply); brief != nil {
			s.answer(verb, to, brief, nil)
			return
		}
	}
	if errors.Is(err, nats.ErrMaxPayload) && Code(failure) != CodeTooLarge {
		help := "Send the header " + headerAccepts + ": gzip"
		if to.mayZip {
			help = "The reply is compressed already. On an external NATS, raise max_payload"
		}
		const tooLarge = "the reply has %d bytes, but the NATS server carries at most %d. %s"
		s.answer(verb, to, nil, Errorf(CodeTooLarge, tooLarge, len(msg.Data), s.opts.Conn.MaxPayload(), help))
	} else if err != nil {
		s.opts.Logger.Warn("can't send the answer to a request", "verb", verb, "cause", err)
	}
}
