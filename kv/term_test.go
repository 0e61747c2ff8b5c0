package kv_test

import (
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy/candidate"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// The first reader after a restart of a single server stores the new term. Later readers count the term's age from
// that write, so they need not wait a whole lease again.
func TestTermCountsFromItsFirstReader(t *testing.T) {
	t.Parallel()
	dir, listen := t.TempDir(), port.Free(t, 1)[0]
	samePlace := func(o *server.Options) { o.StoreDir, o.Port = dir, listen }
	old := startServer(t, samePlace)
	nc := connect(t, []*server.Server{old})
	s := open(t, nc, func(o *kv.Options) { o.Unsynced = true })
	stream, err := jetStream(t, nc).Stream(t.Context(), s.Stream())
	if err != nil {
		t.Fatal(err)
	}
	look := func() candidate.Looked {
		l, err := s.Look(t.Context(), "web", candidate.Look{})
		if err != nil {
			t.Fatal(err)
		}
		// The server stores the writes of a connection in order. So after this one, the term is stored too.
		if _, err := jetStream(t, nc).Publish(t.Context(), "$KV."+s.Bucket()+".marker", nil); err != nil {
			t.Fatal(err)
		}
		return l
	}
	before := look()
	if before.Term == "" || before.Restarted {
		t.Fatalf("before the restart: %+v", before)
	}

	old.Shutdown()
	old.WaitForShutdown()
	restarted := startServer(t, samePlace)
	wait.For(t, "the new connection", func() bool { return nc.ConnectedServerId() == restarted.ID() })
	first := look()
	if first.Term == before.Term || !first.Restarted || first.TermAge != 0 {
		t.Fatalf("the term was %s, and the first reader sees %+v", before.Term, first)
	}
	stored, err := stream.GetLastMsgForSubject(t.Context(), "$KV."+s.Bucket()+".term")
	if err != nil {
		t.Fatal(err)
	}
	age := func() time.Duration {
		info, err := stream.Info(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return info.TimeStamp.Sub(stored.Time)
	}
	least, second, most := age(), look(), age()
	if second.Term != first.Term || !second.Restarted || second.TermAge < least || second.TermAge > most {
		t.Errorf("the term %s is %v to %v old, and the second reader sees %+v", first.Term, least, most, second)
	}
}
