package osproc

import (
	"bytes"
	"reflect"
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
