package osproc

import (
	"bytes"
	"encoding"
	"reflect"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/resource/compose"
	"github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/resource/service"
)

func TestHelperGetsTheSettingsOfEachKind(t *testing.T) {
	const file = "/srv/caf\xe9/compose.yaml" // not UTF-8
	env := map[string]string{"TEXT": "\xff\n\""}
	daemon := config.App{Unit: "db.service", Env: env, Stop: config.Stop{Timeout: config.DefaultStopTimeout}, StopTimeoutGiven: true}
	job := config.App{Unit: "db.service", Env: env, Stop: config.Stop{Timeout: time.Minute}, Schedule: policy.Schedule{Cron: "@daily"}}
	project := config.App{
		Unit: "web.compose", Compose: file, VolumeDir: "/srv/volumes", Env: env, Stop: config.Stop{Timeout: config.DefaultStopTimeout},
		Restart: policy.Restart{Max: 3, Within: time.Minute, Backoff: time.Second, Always: true},
		Checks:  policy.Checks{StartTimeout: time.Hour, Ready: policy.Check{TCP: ":80"}, Health: policy.Check{Exec: []string{"true"}}},

		FloatingIPs: []config.FloatingIP{{}}, Mounts: []config.Mount{{Path: "/srv"}},
	}
	for _, c := range []struct {
		command Command
		standIn standIn
		sealed  samehost.Unit
	}{
		{Command{App: config.App{Command: []string{"true", "", "\xff"}, Env: env}}, nil, ""},
		{Command{App: daemon}, unit.StandIn{App: daemon}, "db.service"},
		{Command{App: daemon, Kind: service.Oneshot}, unit.StandIn{App: daemon, Kind: service.Oneshot}, ""},
		{Command{App: job, Kind: service.Job}, unit.StandIn{App: job, Kind: service.Job}, "db.service"},
		{Command{App: project}, compose.StandIn{App: project}, "web.compose"},
	} {
		b := c.command.body()
		sent, _ := b.call(run.Start{}, NATS{}, identity{}) // this machine may lack systemd
		var socket bytes.Buffer
		if err := writeCall(&socket, sent); err != nil {
			t.Fatal(err)
		}
		if _, err := readCall(bytes.NewReader(socket.Bytes()[:socket.Len()-1])); err == nil {
			t.Errorf("%+v: the helper accepts a part of the call", c.command)
		}
		got, err := readCall(&socket)
		if err != nil || !reflect.DeepEqual(got.StandIn, c.standIn) || !slices.Equal(got.Args, c.command.Command) || !slices.Contains(got.Env, "TEXT=\xff\n\"") {
			t.Errorf("%+v: the helper gets %+v with %q: %v", c.command, got.StandIn, got.Args, err)
		}
		if b.sealed() != c.sealed {
			t.Errorf("%+v: the seal is on %q", c.command, b.sealed())
		}
	}
}

// gob would drop a field that is not exported, and would refuse an interface or a nil pointer only when an app has one.
func TestStandInGetsAllPartsOfTheExportedSettings(t *testing.T) {
	var visit func(path string, typ reflect.Type)
	visit = func(path string, typ reflect.Type) {
		if typ.Implements(reflect.TypeFor[encoding.BinaryMarshaler]()) {
			return
		}
		switch typ.Kind() {
		case reflect.Interface, reflect.Pointer, reflect.Func, reflect.Chan:
			t.Errorf("%s has the type %v", path, typ)
		case reflect.Slice, reflect.Array, reflect.Map:
			visit(path, typ.Elem())
		case reflect.Struct:
			for field := range typ.Fields() {
				if field.IsExported() {
					visit(path+"."+field.Name, field.Type)
				} else if regexp.MustCompile(`^App\.(Stop|Restart|Checks|Schedule)\b`).MatchString(path) { // a stand-in reads these
					t.Errorf("%s.%s is not exported", path, field.Name)
				}
			}
		}
	}
	visit("App", reflect.TypeFor[config.App]())
}
