package kv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/internal/async"
)

const (
	// MaxValue is the largest value in bytes. Reads through the leader use base64, and the answer
	// must fit the servers' limit of 1 MiB per message.
	MaxValue = 512 << 10

	revisions  = 10              // revisions kept of each key
	dedupe     = 2 * time.Minute // how long message ids are remembered
	headerRoom = 4 << 10         // the stream's size limit includes headers
)

// bucketConfig returns the settings of the bucket's stream: those of a KV bucket, plus settings that the
// KV API does not offer. Direct gets are off, because any replica answers them, maybe with old
// data. Republishing is on for Watch, and atomic batches are on.
func (s *Store) bucketConfig() jetstream.StreamConfig {
	return jetstream.StreamConfig{
		Name:               s.records.name,
		Description:        "regent cluster " + s.opts.Cluster + ": sessions (node.*) and ownership (app.*)",
		Subjects:           []string{s.prefix + ">"},
		Retention:          jetstream.LimitsPolicy,
		Discard:            jetstream.DiscardNew,
		MaxMsgs:            -1,
		MaxConsumers:       -1,
		MaxMsgsPerSubject:  revisions,
		MaxMsgSize:         MaxValue + headerRoom,
		Storage:            jetstream.FileStorage,
		Replicas:           cmp.Or(s.wantedReplicas(), 3),
		Duplicates:         dedupe,
		DenyDelete:         true,
		AllowRollup:        true,
		AllowAtomicPublish: true,
		RePublish:          &jetstream.RePublish{Source: s.prefix + ">", Destination: s.republished() + ">"},
	}
}

// republished is the subject prefix to which the stream republishes stored messages.
func (s *Store) republished() string { return "regent." + s.opts.Cluster + ".kv." }

// checkSettings returns ErrForeignBucket with the settings that break the guarantees of this package.
// It ignores other settings, because another version of regent may have chosen them differently.
func (s *Store) checkSettings(got jetstream.StreamConfig) error {
	want := s.bucketConfig()
	var d []string
	diff := func(setting string, got, want any) {
		if got != want {
			d = append(d, fmt.Sprintf("%s is %v, expected %v", setting, got, want))
		}
	}
	atLeast := func(setting string, enough bool, got, want any) {
		if !enough {
			d = append(d, fmt.Sprintf("%s is %v, expected at least %v", setting, got, want))
		}
	}
	diff("subjects", fmt.Sprint(got.Subjects), fmt.Sprint(want.Subjects))
	diff("republish", republishText(got.RePublish), republishText(want.RePublish))
	diff("storage", got.Storage, want.Storage)
	diff("retention", got.Retention, want.Retention)
	diff("discard", got.Discard, want.Discard) // otherwise a full stream drops old records
	diff("max_age", got.MaxAge, want.MaxAge)
	atLeast("max_msgs_per_subject", got.MaxMsgsPerSubject < 0 || got.MaxMsgsPerSubject >= want.MaxMsgsPerSubject, got.MaxMsgsPerSubject, want.MaxMsgsPerSubject)
	atLeast("max_msg_size", got.MaxMsgSize < 0 || got.MaxMsgSize >= want.MaxMsgSize, got.MaxMsgSize, want.MaxMsgSize)
	atLeast("duplicate_window", got.Duplicates >= want.Duplicates, got.Duplicates, want.Duplicates)
	atLeast("max_msgs", got.MaxMsgs <= 0 || got.MaxMsgs >= revisions*keysMax, got.MaxMsgs, revisions*keysMax)
	atLeast("max_bytes", got.MaxBytes <= 0 || got.MaxBytes >= revisions*MaxValue, got.MaxBytes, revisions*MaxValue)
	diff("discard_new_per_subject", got.DiscardNewPerSubject, false)
	diff("no_ack", got.NoAck, false)
	diff("sealed", got.Sealed, false)
	diff("mirror", got.Mirror != nil, false)
	diff("sources", len(got.Sources), 0)
	diff("subject_transform", got.SubjectTransform != nil, false)
	if len(d) > 0 {
		return fmt.Errorf("%w: %s", ErrForeignBucket, strings.Join(d, "; "))
	}
	return nil
}

func republishText(r *jetstream.RePublish) string {
	if r == nil {
		return "off"
	}
	text := r.Source + " to " + r.Destination
	if r.HeadersOnly {
		text += " (headers only)"
	}
	return text
}

func (s *Store) checkBucket(ctx context.Context) error {
	info, err := s.records.info(ctx, "")
	if err != nil {
		return err
	}
	if err := cmp.Or(CheckServer(serverVersion(info)), s.checkSettings(info.Config)); err != nil {
		return err
	}
	if err := s.checkReplicas(ctx, info.Config.Replicas); err != nil {
		return err
	}
	first := s.replicas.Swap(int64(info.Config.Replicas)) == 0
	clustered := info.Cluster != nil && info.Cluster.Name != ""
	if clustered {
		s.cluster.Store(info.Cluster.Name)
	}
	if first && clustered && info.Config.Replicas == 1 && s.wantedReplicas() == 0 && s.opts.Warn != nil {
		s.opts.Warn("the bucket has one replica in a cluster of NATS servers: if "+info.Cluster.Leader+" goes down, all apps stop",
			"if there are three servers, run: nats kv edit "+s.Bucket()+" --replicas 3 && nats stream edit "+s.events.name+" --replicas 3 --force")
	}
	return nil
}

func (s *Store) ensureBucket(ctx context.Context, waitedEnough bool) error {
	err := s.checkBucket(ctx)
	if errors.Is(err, ErrForeignBucket) {
		err = s.removeUnused(ctx, err)
	}
	if !errors.Is(err, ErrNoBucket) {
		return err
	}
	want := s.bucketConfig()
	err = s.create(ctx, s.records, want, bucketSizes)
	alone := hasCode(err, codeNotClustered) || hasCode(err, codeNoStorage) && s.records.nc.ConnectedClusterName() == "" // a server checks the room first
	if s.wantedReplicas() == 0 && (alone || hasCode(err, codeNoTier) || errors.Is(err, ErrTooFewServers) && waitedEnough) {
		want.Replicas = 1
		err = s.create(ctx, s.records, want, bucketSizes)
	}
	if err != nil && !errors.Is(err, errInUse) {
		return err
	}
	s.created.Store(err == nil)
	if err = s.checkBucket(ctx); errors.Is(err, ErrOldServer) { // another node may have created the bucket first
		_ = s.Abandon(ctx) // an old server has dropped the settings that it does not know
	}
	return err
}

// Abandon removes the bucket if this store has created it and it holds nothing but the identity. A
// node calls it if it can't open the event stream.
func (s *Store) Abandon(ctx context.Context) error {
	if !s.created.Swap(false) {
		return nil
	}
	info, err := s.records.info(ctx, "")
	if err != nil || info.State.NumSubjects > 1 { // each key is a subject, so there are keys besides the identity
		return err
	}
	return s.records.remove(ctx)
}

// removeUnused removes a bucket with wrong settings if no cluster keeps records in it. Such a bucket
// appears when somebody recreates the real one by hand. removeUnused returns ErrNoBucket after the
// removal. If the bucket must stay, it returns its argument, the error about the settings.
func (s *Store) removeUnused(ctx context.Context, foreign error) error {
	// A server that has just started may describe a bucket that was replaced while it was down. The
	// removal would delete the new bucket.
	if s.opts.Current != nil && !s.opts.Current() {
		return fmt.Errorf("%w: this node's server has not caught up yet", ErrNoQuorum)
	}
	if !async.Sleep(ctx, repairDelay) {
		return context.Cause(ctx)
	}
	info, err := s.records.info(ctx, ">")
	if err != nil {
		return err
	}
	if s.checkSettings(info.Config) == nil && !errors.Is(s.checkReplicas(ctx, info.Config.Replicas), ErrForeignBucket) {
		return s.checkBucket(ctx) // another node has replaced the bucket
	}
	for subject := range info.State.Subjects {
		key, inBucket := strings.CutPrefix(subject, s.prefix)
		_, isRecord := keyOf(key)
		ours := inBucket && (isRecord || key == probeKey || key == termKey || key == LoginsKey)
		if key == identityKey || !ours && !s.opts.OwnAccount {
			return foreign
		}
	}
	switch err := s.records.remove(ctx); {
	case errors.Is(err, ErrNoRights):
		return foreign
	case err != nil:
		return err
	}
	if s.opts.Warn != nil {
		s.opts.Warn("this node replaces an unused bucket that has the wrong settings: "+foreign.Error(), "do not create the bucket by hand: the nodes create it")
	}
	return ErrNoBucket
}
