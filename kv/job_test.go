package kv_test

import (
	"errors"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy/job"
)

func TestRecordOfAJob(t *testing.T) {
	s, ctx := open(t, connect(t, []*server.Server{startServer(t)})), t.Context()
	read := func(from *kv.Store, errs ...error) job.Stored {
		t.Helper()
		stored, err := from.ReadJob(ctx, "my@job")
		if err = errors.Join(append(errs, err)...); err != nil {
			t.Fatal(err)
		}
		return stored
	}
	r := job.Record{App: "my@job", Bucket: read(s).Bucket, Schedule: "@daily UTC", Due: 1000, Extra: `{"later":1}`}
	rev, err := s.WriteJob(ctx, r, 0)
	if got := read(s, err); got.Rev != rev || got.Record.Bucket != got.Bucket || got.Record.Extra != r.Extra {
		t.Errorf("read %+v", got)
	}
	if second, _ := s.WriteJob(ctx, r, 0); second != 0 {
		t.Error("two writes have replaced the same revision")
	}

	other := open(t, connect(t, []*server.Server{startServer(t)}))
	entries, backupErr := s.Entries(ctx)
	_, err = other.Restore(ctx, entries, false)
	if got := read(other, backupErr, err).Record; got == nil || got.Due != r.Due || got.Bucket != "" {
		t.Errorf("restored %+v", got)
	}

	rev, err = s.WriteJob(ctx, job.Record{App: r.App}, rev)
	if got := read(s, err); got.Record != nil || got.Damaged {
		t.Errorf("an emptied record is %+v", got)
	}
	for _, value := range []string{"", "{}", "junk", `{"v":1,"app":"my@job","schedule":"x","due":"2027-01-01T00:00:00Z","untold":3}`} {
		rev, _, err = s.CASKey(ctx, "job.my=40job", []byte(value), rev, "")
		if got := read(s, err); got.Record != nil || !got.Damaged {
			t.Errorf("%q is %+v", value, got)
		}
	}
	_, _, _ = s.CASKey(ctx, "job.my=40job", []byte(`{"v":2}`), rev, "")
	if _, err := s.ReadJob(ctx, r.App); !errors.Is(err, kv.ErrNewer) {
		t.Errorf("a newer record gives %v", err)
	}
}
