package main

import (
	"errors"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/tests/kit/embeddedtest"
)

func TestOlderEpochCannotOverwriteTheState(t *testing.T) {
	server := embeddedtest.Start(t)
	js, err := jetstream.New(embeddedtest.Connect(t, embeddedtest.Authority(t), server.ClientURL()))
	if err != nil {
		t.Fatal(err)
	}
	bucket, err := js.CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "state"})
	if err != nil {
		t.Fatal(err)
	}
	add := func(n int) int { return n + 1 }
	older, newer := &state{bucket: bucket, epoch: 1}, &state{bucket: bucket, epoch: 2}
	for i, s := range []*state{older, newer} {
		if n, err := s.write(t.Context(), add); n != i+1 || err != nil {
			t.Errorf("epoch %d: count %d, %v", s.epoch, n, err)
		}
	}
	if _, err := older.write(t.Context(), add); !errors.Is(err, errOutdated) {
		t.Errorf("the older instance writes after the newer one: %v", err)
	}
	if err := bucket.Delete(t.Context(), key); err != nil {
		t.Fatal(err)
	}
	if n, err := newer.write(t.Context(), add); n != 1 || err != nil {
		t.Errorf("after somebody has deleted the key: count %d, %v", n, err)
	}
}
