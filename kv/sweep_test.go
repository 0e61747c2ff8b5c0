package kv_test

import (
	"slices"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/kv"
)

// An attacker with the cookie has left a stream, a consumer and a setting behind. These could make the
// servers write records on the attacker's behalf.
func TestSweepRemovesForeignStreamsAndConsumers(t *testing.T) {
	t.Parallel()
	nc := connect(t, []*server.Server{startServer(t)})
	s := open(t, nc)
	if _, err := kv.OpenHistory(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	record := "$KV." + s.Bucket() + ".app.web"
	if _, err := js.CreateStream(t.Context(), jetstream.StreamConfig{Name: "late", Subjects: []string{"x.*"}, RePublish: &jetstream.RePublish{Source: "x.*", Destination: record}}); err != nil {
		t.Fatal(err)
	}
	_, err = js.CreatePushConsumer(t.Context(), s.Stream(), jetstream.ConsumerConfig{Name: "a", DeliverSubject: "regent.test.api.somebody"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := js.CreateConsumer(t.Context(), s.Stream(), jetstream.ConsumerConfig{Name: "b"}); err != nil { // an attacker's pull request could wait on this consumer
		t.Fatal(err)
	}
	events, err := js.Stream(t.Context(), s.Bucket()+"_events")
	if err != nil {
		t.Fatal(err)
	}
	c := events.CachedInfo().Config
	c.RePublish = &jetstream.RePublish{Source: c.Subjects[0], Destination: "regent.test.api.>"}
	if _, err := js.UpdateStream(t.Context(), c); err != nil {
		t.Fatal(err)
	}

	removed, err := s.Sweep(t.Context())
	if want := []string{"stream late", "consumer " + s.Stream() + "/a", "consumer " + s.Stream() + "/b"}; err != nil || !slices.Equal(removed, want) {
		t.Errorf("removed %v, %v; want %v", removed, err, want)
	}
	if again, err := s.Sweep(t.Context()); err != nil || len(again) > 0 {
		t.Errorf("then it removed %v, %v", again, err)
	}
	if i, err := events.Info(t.Context()); err != nil || i.Config.RePublish != nil {
		t.Errorf("the history still publishes: %+v, %v", i, err)
	}
}
