package kv

import (
	"errors"
	"maps"
	"slices"
	"testing"
)

const goodStamp = `"id":"x","node":"a@h","since":2,"start":3,"age":"1m0s"`

func TestOnlyValidStampsAreRead(t *testing.T) {
	s := newStore(nil, Options{})
	for value, want := range map[string]int{
		`{"v":1,"app":"db","dirs":{"/a":{` + goodStamp + `},"/b":{"id":"x"}},"later":1}`: 1,
		`{"v":1,"app":"other","dirs":{"/a":{` + goodStamp + `}}}`:                        0,
		`{"v":1,"app":"db","dirs":7}`:                                                    0,
		`no record`:                                                                      0,
	} {
		if got, err := s.stamps.decode("db", message{Seq: 7, Data: []byte(value)}); err != nil || len(got.record.Dirs) != want || got.rev != 7 || got.record.App != "db" {
			t.Errorf("%s: got %+v and %v", value, got, err)
		}
	}
	if _, err := s.stamps.decode("db", message{Seq: 7, Data: []byte(`{"v":99}`)}); !errors.Is(err, ErrNewer) {
		t.Errorf("a newer record: got %v", err)
	}
}

func TestARestoreBringsNothingThatLetsOldDataPass(t *testing.T) {
	s := newStore(nil, Options{})
	backup := `{"v":1,"app":"db","accepted":"b@h","dirs":{"/a":{` + goodStamp + `},"/b":{` + goodStamp + `,"empty":true}}}`
	value, r, err := s.merge(message{}, Entry{Key: s.stamps.key("db"), Revision: 7, Value: []byte(backup)})
	got, _ := s.stamps.decode("db", message{Seq: 1, Data: value})
	if err != nil || !r.Changed || got.record.Accepted != "" || !slices.Equal(slices.Collect(maps.Keys(got.record.Dirs)), []string{"/a"}) {
		t.Errorf("got %s, %+v and %v", value, r, err)
	}
}
