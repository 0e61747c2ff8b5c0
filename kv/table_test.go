package kv_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy/standby"
)

// Only a unit or a project has settings, so tests/upgrade can't let a release write them.
const settingsOf060 = `{"v":1,"app":"web","owner":"a@h","nodes":{"a@h":{"source":"s","cookie":"c","version":"0.6.0"}},` +
	`"all":{"/etc/web":{"sum":"1","odd":{"b@h":"2"},"changes":{"b@h":{"was":"1","at":"2027-01-01T00:00:00.000Z"}},"accepted":["c@h"],"own":true,"generated":true}}}`

func TestChangeOfASideRecord(t *testing.T) {
	s, ctx := open(t, connect(t, []*server.Server{startServer(t)})), t.Context()
	const key, fresh = "settings.web", `{"v":1,"app":"web","owner":"b@h"}`
	newOwner := strings.NewReplacer(`"owner":"a@h"`, `"owner":"b@h"`).Replace
	for _, tt := range []struct {
		name, stored, want string
		err                error
	}{
		{"of 0.6.0", settingsOf060, newOwner(settingsOf060), nil},
		{"an unknown field", `{"v":1,"app":"web","later":1}`, `{"v":1,"app":"web","owner":"b@h","later":1}`, nil},
		{"damaged", `{"v":1,"app":"web","all":7}`, fresh, nil},
		{"of another app", `{"v":1,"app":"db","later":1}`, fresh, nil},
		{"newer", `{"v":2}`, `{"v":2}`, kv.ErrNewer},
	} {
		_, rev, unread := s.ReadKey(ctx, key)
		_, _, unwritten := s.CASKey(ctx, key, []byte(tt.stored), rev, "")
		if err := errors.Join(unread, unwritten); err != nil {
			t.Fatal(err)
		}
		err := s.ChangeSettings(ctx, "web", func(r standby.Settings) standby.Settings {
			r.Owner = "b@h"
			return r
		})
		if got, _, _ := s.ReadKey(ctx, key); string(got) != tt.want || !errors.Is(err, tt.err) {
			t.Errorf("%s: got %s and %v, want %s", tt.name, got, err, tt.want)
		}
	}
}
