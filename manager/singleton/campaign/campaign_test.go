package campaign

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/tests/kit/virtual"
)

func TestLastEventsOutlastAnElection(t *testing.T) {
	virtual.Test(t, func(t *testing.T, s *virtual.Server) {
		check := func(_ jetstream.Stream, err error) {
			if t.Helper(); err != nil {
				t.Fatal(err)
			}
		}
		c := startCandidate(t, s, 1)
		c.awaitStart(t)
		time.Sleep(costLease)
		js, _ := jetstream.New(s.Link().Connect(t))
		history, err := js.Stream(t.Context(), kv.HistoryStream(storeOptions.Cluster))
		check(history, err)
		working := history.CachedInfo().Config
		refusing := working
		refusing.MaxMsgSize = 1
		check(js.UpdateStream(t.Context(), refusing))
		c.stop()
		time.Sleep(2 * time.Second)
		check(js.UpdateStream(t.Context(), working))
		time.Sleep(costLease)
		if _, err := history.GetLastMsgForSubject(t.Context(), "regent.test.event.app_exited.work"); err != nil {
			t.Errorf("the end of the work is not in the history: %v", err)
		}
	})
}
