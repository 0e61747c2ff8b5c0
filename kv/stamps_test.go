package kv

import (
	"errors"
	"maps"
	"slices"
	"testing"
)

const goodStamp = `"id":"x","node":"a@h","since":2,"start":3,"age":"1m0s"`

func TestOnlyValidStampsAreRead(t *testing.T) {
	for value, want := range map[string]int{
		`{"v":1,"app":"db","dirs":{"/a":{` + goodStamp + `},"/b":{"id":"x"}},"later":1}`: 1,
		`{"v":1,"app":"other","dirs":{"/a":{` + goodStamp + `}}}`:                        0,
		`{"v":1,"app":"db","dirs":7}`:                                                    0,
		`no record`:                                                                      0,
	} {
		if got, err := decodeStamps("db", message{Seq: 7, Data: []byte(value)}); err != nil || len(got.Dirs) != want || got.Rev != 7 || got.App != "db" {
			t.Errorf("%s: got %+v and %v", value, got, err)
		}
	}
	if _, err := decodeStamps("db", message{Seq: 7, Data: []byte(`{"v":99}`)}); !errors.Is(err, ErrNewer) {
		t.Errorf("a newer record: got %v", err)
	}
}

func TestARestoreBringsNothingThatLetsOldDataPass(t *testing.T) {
	backup := `{"v":1,"app":"db","accepted":"b@h","dirs":{"/a":{` + goodStamp + `},"/b":{` + goodStamp + `,"empty":true}}}`
	value, r, err := merge(message{}, Entry{Key: stampsKey("db"), Revision: 7, Value: []byte(backup)})
	got, _ := decodeStamps("db", message{Seq: 1, Data: value})
	if err != nil || !r.Changed || got.Accepted != "" || !slices.Equal(slices.Collect(maps.Keys(got.Dirs)), []string{"/a"}) {
		t.Errorf("got %s, %+v and %v", value, r, err)
	}
}
