package main

import (
	"context"
	"errors"
	"math"
	"slices"
	"strconv"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy/audit"
)

// lastEvents is the flag --last: how many of the newest events to show.
type lastEvents int

const allEvents lastEvents = 0

func (n *lastEvents) Set(s string) error {
	value, err := strconv.ParseUint(s, 10, 30) // a larger number becomes the largest, which no history reaches
	if value == 0 || errors.Is(err, strconv.ErrSyntax) {
		return errors.New("expected a number of events from 1 up, such as 200")
	}
	*n = lastEvents(value)
	return nil
}

func (n *lastEvents) String() string { return strconv.Itoa(int(*n)) }
func (*lastEvents) Type() string     { return "int" }

// of returns the end of the events' timeline.
func (n lastEvents) of(events []audit.Event) []audit.Event {
	timeline := audit.Timeline(events)
	if n == allEvents {
		return timeline
	}
	return timeline[max(len(timeline)-int(n), 0):]
}

// eventsBefore is how many more events --last reads. The timeline needs them: some events are stored late or twice.
const eventsBefore = 128

// read returns the events that the method of needs, in the order of the store. After an error it returns those that it has got.
func (n lastEvents) read(ctx context.Context, history *kv.History, f kv.EventFilter) (events []audit.Event, err error) {
	if n == allEvents {
		err = history.Read(ctx, f, func(e audit.Event) error {
			if len(events) == cap(events) { // append grows a long list in small steps, and copies it each time
				events = slices.Grow(events, len(events))
			}
			events = append(events, e)
			return nil
		})
		return events, err
	}
	for before, lacking := uint64(math.MaxUint64), int(n); err == nil && before != 0 && lacking > 0; {
		var page []audit.Event
		page, before, err = history.Newest(ctx, f, before, lacking+eventsBefore)
		events = append(page, events...)
		if lacking -= len(page); lacking <= 0 {
			lacking = int(n) - len(n.of(events))
		}
	}
	return events, err
}
