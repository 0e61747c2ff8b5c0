package kv

import (
	"bytes"
	"context"
	"errors"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
)

// skimGain is about how many events of a batch cost as much as one event that is asked for alone.
const skimGain = 16

// errOtherWay ends one way to read, because the other way has become cheaper.
var errOtherWay = errors.New("the share of the app's events has changed")

// reading is one pass through the history. It asks for single events or for batches, and passes the same events either way.
type reading struct {
	stream
	subject string
	filter  EventFilter
	each    func(audit.Event) error
	last    *policy.Revision // the events up to here are done

	from policy.Revision // where the present count has begun
	own  int             // the events of filter.App since then
}

func (r *reading) pass(m message) error {
	if *r.last = m.Seq; r.foreign(m.Data) {
		return nil
	}
	e, ok := r.filter.event(m)
	if e.App == r.filter.App {
		r.own++
	}
	if !ok {
		return nil
	}
	return r.each(e)
}

// foreign reports whether an event can't be of the wanted app. That is much quicker than decoding it. An escape could hide the name.
func (r *reading) foreign(event []byte) bool {
	return !r.filter.WithNodes && !bytes.Contains(event, []byte(r.filter.App)) && bytes.IndexByte(event, '\\') < 0
}

func (r *reading) passAll(batch []message) error {
	for _, m := range batch {
		if err := r.pass(m); err != nil {
			return err
		}
	}
	return nil
}

// rest asks the leader for each remaining event. Only the leader knows where the history ends.
func (r *reading) rest(ctx context.Context) error {
	return r.scan(ctx, r.subject, *r.last, eventReaders, r.pass)
}

// all reads batches as far as possible.
func (r *reading) all(ctx context.Context) error {
	if err := r.skimAll(ctx, *r.last, r.passAll); err != nil {
		return err
	}
	return r.rest(ctx)
}

// frequent reports whether batches would have been the cheaper way since the last call.
func (r *reading) frequent() bool {
	own, all := r.own, int(*r.last-r.from)
	r.own, r.from = 0, *r.last
	return own*skimGain >= all
}

// ofApp reads batches only where the app has many events, because a batch has the events of all apps.
func (r *reading) ofApp(ctx context.Context) error {
	for r.from = *r.last; ; {
		err := r.scan(ctx, r.subject, *r.last, eventReaders, func(m message) error {
			if err := r.pass(m); err != nil || r.own < eventReaders || !r.frequent() {
				return err
			}
			return errOtherWay
		})
		if !errors.Is(err, errOtherWay) {
			return err
		}
		err = r.skimAll(ctx, *r.last, func(batch []message) error {
			if err := r.passAll(batch); err != nil || r.frequent() {
				return err
			}
			return errOtherWay
		})
		if err == nil {
			return r.rest(ctx)
		}
		if !errors.Is(err, errOtherWay) {
			return err
		}
	}
}
