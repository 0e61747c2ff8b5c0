package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/cmd/regent/internal/doctor"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/manager/singleton/campaign"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/candidate"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// This file connects "regent run" to its NATS.

const (
	quickCheck   = 100 * time.Millisecond // a check that takes longer must not delay the first start
	compareEvery = 500 * time.Millisecond
	compareMax   = time.Minute
	cookieTurn   = 500 * time.Millisecond // enough for a few attempts to connect

	jobRefusedMax = 30 * time.Second // a job must not wait for ever for its login, or the runs of cron would pile up
)

// runStore is the connection of a candidate.
type runStore struct {
	*client
	close func()
}

// connectForRun connects as other commands do. A later failure that no retry can fix ends ctx.
func (f *runFlags) connectForRun(ctx context.Context, fail context.CancelCauseFunc, loginChanged func()) (*runStore, error) {
	stopVoter := func() {}
	if len(f.peers) > 0 {
		var err error
		if stopVoter, err = f.joinPeers(ctx, fail); err != nil {
			return nil, err
		}
	}
	f.quiet = true // it is normal here to have no cookie
	notice := time.AfterFunc(noticeAfter, func() {
		text := fmt.Sprintf("waiting up to %v for a connection to NATS", reachMax)
		if f.seated.Load() {
			text = "waiting for the voter of this peer to start"
		}
		f.print(candidate.Note{Text: text})
	})
	began := time.Now()
	c, err := f.dial(ctx, forFullAccess)
	for errors.Is(err, bus.ErrUnreachable) && ctx.Err() == nil && f.waitsForVoter(time.Since(began)) {
		c, err = f.dial(ctx, forFullAccess)
	}
	if notice.Stop(); err != nil {
		stopVoter()
		if e, ok := errors.AsType[*remote.Error](err); ok && e.Code == exitNoCluster && f.namedServer() == "" {
			e.Hint = "name a NATS with --server URL, or three machines with --peers HOST1,HOST2,HOST3. Or " + e.Hint
		} else if ok && e.Code == exitNoCluster && !bus.NoGreeting(e.Err) {
			e.Hint = "check the address, and that a NATS server runs there"
		}
		return nil, err
	}
	if addr := bus.ClearText(c.nc); addr != "" && !f.silent {
		printError(f.command.ErrOrStderr(), "warning: "+addr+" has no TLS: "+bus.ClearTextRisk, bus.ClearTextHint)
	}
	if server := c.nc.ConnectedServerName(); f.namedServer() == "" && doctor.IsPeer(node.Name(server)) { // cron has no $NATS_URL, for example
		f.print(candidate.Note{Warning: true, Text: "this candidate uses the cluster of another \"regent run --peers\" (" + server + "). If its other candidates don't, add --server"})
	}
	s := &runStore{client: c, close: func() { c.close(); stopVoter() }}
	var warnedSince atomic.Int64
	c.onEachRefusal.Store(new(func(err error, since time.Time) {
		if s.tryOtherCookie(since) {
			loginChanged()
		}
		switch lasts := time.Since(since); {
		case f.job.Once && lasts >= jobRefusedMax:
			fail(campaign.Failure{Reason: candidate.GaveUp, Text: err.Error(), Hint: "check the login or the cookie, and start regent run again"})
		case lasts >= refusalGrace && warnedSince.Swap(since.UnixNano()) != since.UnixNano():
			f.print(candidate.Note{Warning: true, Text: err.Error() + ". This process keeps trying", Hint: "check the login or the cookie"})
		}
	}))
	if len(f.peers) == 0 { // peers check one another
		s.lookForSecondCluster(ctx, fail)
	}
	return s, nil
}

func (s *runStore) defaultLease() time.Duration {
	if s.OnVoters() {
		return policy.EmbeddedTTL
	}
	return policy.ExternalTTL
}

func (s *runStore) options() campaign.Options {
	o := kv.Options{Cluster: s.cluster, APIPrefix: s.APIPrefix, Recreate: !s.OnVoters()} // voters make their own bucket
	o.Alternate = s.Conn.Alternate
	o.AlternateFailed = s.Conn.AlternateFailed
	if s.cookieKeys != nil && !s.OnVoters() {
		o.Fingerprint, o.Accepted = s.cookieKeys.Fingerprint(), s.cookieKeys.Fingerprints()
	}
	return campaign.Options{Conn: s.nc, Store: o}
}

// wardenLogin puts the candidate's own server last, because that server may die with the candidate.
func (s *runStore) wardenLogin() []byte {
	login := s.Conn.Access()
	if urls := login.URLs(); login.Embedded && len(urls) > 1 {
		login = login.At(append(slices.DeleteFunc(urls[1:], func(url string) bool { return url == urls[0] }), urls[0])...)
	}
	return login.Export()
}

// tryOtherCookie reads the cookie files again after a refusal, because the cluster may have a new cookie. If there
// are two files, the candidate tries them in turn. It reports whether the login has changed.
func (s *runStore) tryOtherCookie(refusedSince time.Time) bool {
	current := s.Conn.Access().Cookie()
	if current == nil {
		return false
	}
	cookie, next, err := s.cookie.authorities(s.cluster)
	switch {
	case err != nil:
		return false
	case next == nil:
	case time.Since(refusedSince)/cookieTurn%2 == 0:
		cookie = next.Accepting(cookie)
	default:
		cookie = cookie.Accepting(next)
	}
	changed := !slices.Equal(cookie.Fingerprints(), current.Get().Fingerprints())
	current.Set(cookie)
	return changed
}

// refuseLocalApp refuses the name of an app that only the files of the nodes have. The candidate itself finds
// distributed apps in the store.
func (s *runStore) refuseLocalApp(ctx context.Context, name policy.App, fail context.CancelCauseFunc) {
	awaitBriefly(func() {
		doc, _ := s.FirstStatus(ctx, s.NearNodes(), compareMax)
		if a := doc.FindApp(name); a != nil && a.Local() {
			fail(campaign.Failure(candidate.IsApp(name, status.Join(slices.Compact(slices.Sorted(slices.Values(append(a.StartedOn, doc.Node)))), ", "))))
		}
	})
}

// awaitBriefly waits for a check that continues in the background if it is slow.
func awaitBriefly(check func()) {
	async.ReceiveWithin(context.Background(), async.Go(check), quickCheck)
}

// lookForSecondCluster ends the candidate if its servers have different stores. It returns after a moment, and
// keeps looking in the background.
func (s *runStore) lookForSecondCluster(ctx context.Context, fail context.CancelCauseFunc) {
	var firstRound sync.WaitGroup
	for _, url := range s.Conn.Servers() {
		if url != s.nc.ConnectedUrl() {
			firstRound.Add(1)
			go s.compareWith(ctx, url, sync.OnceFunc(firstRound.Done), fail)
		}
	}
	awaitBriefly(firstRound.Wait)
}

func (s *runStore) compareWith(ctx context.Context, url string, compared func(), fail context.CancelCauseFunc) {
	defer compared()
	ctx, cancel := context.WithTimeout(ctx, compareMax)
	defer cancel()
	other, err := bus.Dial(ctx, s.Conn.Access().At(url), bus.Options{Name: clientName, Once: true})
	if err != nil {
		return
	}
	defer other.Close()
	const absentMax = 4 // the servers of one cluster need a moment to learn of a new bucket
	for absent := 0; ; {
		ours, errOurs := kv.Bind(ctx, s.nc, s.storeOptions())
		theirs, err := kv.Bind(ctx, other.NATS(), s.storeOptions())
		switch {
		case errOurs != nil || ours.Identity() == "":
		case err == nil && theirs.Identity().Same(ours.Identity()):
			return
		case errors.Is(err, kv.ErrNoBucket) && absent < absentMax:
			absent++
		case errors.Is(err, kv.ErrNoBucket), err == nil && theirs.Identity() != "":
			fail(campaign.Failure(candidate.TwoClusters()))
			return
		}
		if compared(); !bus.Sleep(ctx, compareEvery) {
			return
		}
	}
}
