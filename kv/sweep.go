package kv

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// Sweep removes all foreign streams and all consumers from the cluster's own NATS account. Somebody
// with a replaced cookie could have made them, to keep writing records. Clients that only watch,
// such as "nats kv watch", create their consumers again. Sweep returns what it has removed.
func (s *Store) Sweep(ctx context.Context) (removed []string, err error) {
	own := []string{s.stream, ledgerOf(s).stream}
	for more := true; more; { // our two streams never fill a page
		var page struct {
			Streams []string `json:"streams"`
		}
		if err := s.api.call(ctx, "STREAM.NAMES", struct{}{}, &page); err != nil {
			return removed, fmt.Errorf("sweep: %w", err)
		}
		page.Streams = slices.DeleteFunc(page.Streams, func(name string) bool { return slices.Contains(own, name) })
		for _, name := range page.Streams {
			if err := s.drop(ctx, "STREAM.DELETE."+name); err != nil {
				return removed, err
			}
			removed = append(removed, "stream "+name)
		}
		more = len(page.Streams) > 0
	}
	for _, stream := range own {
		more, err := s.sweepConsumers(ctx, stream)
		if removed = append(removed, more...); err != nil {
			return removed, err
		}
	}
	return removed, s.republishesNothing(ctx, own[1])
}

func (s *Store) sweepConsumers(ctx context.Context, stream string) (removed []string, err error) {
	for more := true; more; {
		var page struct {
			Consumers []string `json:"consumers"`
		}
		err := s.api.call(ctx, "CONSUMER.NAMES."+stream, struct{}{}, &page)
		if errors.Is(err, ErrNoBucket) {
			return removed, nil
		}
		if err != nil {
			return removed, fmt.Errorf("sweep: %w", err)
		}
		for _, name := range page.Consumers {
			if err := s.drop(ctx, "CONSUMER.DELETE."+stream+"."+name); err != nil {
				return removed, err
			}
			removed = append(removed, "consumer "+stream+"/"+name)
		}
		more = len(page.Consumers) > 0
	}
	return removed, nil
}

// drop removes a stream or a consumer. Another node may have removed it already.
func (s *Store) drop(ctx context.Context, verb string) error {
	var resp struct{}
	if err := s.api.call(ctx, verb, struct{}{}, &resp); err != nil && !errors.Is(err, ErrNoBucket) && !errors.Is(err, errNoMessage) {
		return fmt.Errorf("sweep: %w", err)
	}
	return nil
}

// republishesNothing turns off republishing in the event stream, which could write records. The
// bucket's own settings are checked when it is opened.
func (s *Store) republishesNothing(ctx context.Context, stream string) error {
	info, err := s.api.info(ctx, stream, "")
	if errors.Is(err, ErrNoBucket) || err == nil && info.Config.RePublish == nil {
		return nil
	}
	if err == nil {
		next := info.Config
		next.RePublish = nil
		var resp struct{}
		err = s.api.call(ctx, "STREAM.UPDATE."+stream, next, &resp)
	}
	if err != nil {
		return fmt.Errorf("sweep: %w", err)
	}
	return nil
}
