package kv

import (
	"context"
	"errors"
	"slices"
)

// Sweep removes all consumers, and all streams except the bucket and the history, from the cluster's own
// NATS account. Somebody who knew the previous cookie could have created them, to keep writing records
// after the cookie change. Clients that only watch, such as "nats kv watch", create their consumers
// again. Sweep returns what it has removed.
func (s *Store) Sweep(ctx context.Context) (removed []string, err error) {
	own := []string{s.records.name, s.events.name}
	removed, err = s.removeAll(ctx, "stream ", "STREAM.NAMES", "STREAM.DELETE.", own...)
	if err != nil {
		return removed, wrap(err, "sweep")
	}
	for _, stream := range own {
		more, err := s.removeAll(ctx, "consumer "+stream+"/", "CONSUMER.NAMES."+stream, "CONSUMER.DELETE."+stream+".")
		removed = append(removed, more...)
		if err != nil && !errors.Is(err, ErrNoBucket) {
			return removed, wrap(err, "sweep")
		}
	}

	// An attacker could also make the history stream republish its messages into the bucket, so turn
	// republishing off. The bucket's own settings are checked by Open.
	info, err := s.events.info(ctx, "")
	if errors.Is(err, ErrNoBucket) {
		return removed, nil
	}
	if err == nil && info.Config.RePublish != nil {
		info.Config.RePublish = nil
		err = s.events.update(ctx, info.Config)
	}
	return removed, wrap(err, "sweep")
}

// removeAll removes the streams or consumers that listVerb names, page by page. It returns their
// names with the label as a prefix.
func (s *Store) removeAll(ctx context.Context, label, listVerb, deleteVerb string, keep ...string) (removed []string, err error) {
	for {
		var page struct{ Streams, Consumers []string }
		err := s.records.call(ctx, listVerb, object{}, &page)
		names := slices.DeleteFunc(append(page.Streams, page.Consumers...), func(name string) bool { return slices.Contains(keep, name) })
		if err != nil || len(names) == 0 {
			return removed, err
		}
		for _, name := range names {
			err := s.records.call(ctx, deleteVerb+name, object{}, nil)
			if err != nil && !isAny(err, ErrNoBucket, errNotFound) { // another node may have removed the stream or consumer
				return removed, err
			}
			removed = append(removed, label+name)
		}
	}
}
