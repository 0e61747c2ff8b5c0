package osproc

import (
	"bytes"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/resource/compose"
	"github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/manager/local/samehost"
)

func TestHelperGetsTheSettingsOfEachKind(t *testing.T) {
	const file = "/srv/caf\xe9/compose.yaml" // not UTF-8
	for _, c := range []struct {
		command Command
		standIn standIn
		sealed  samehost.Unit
	}{
		{Command{Args: []string{"true", "", "\xff"}}, nil, ""},
		{Command{Unit: "db.service", OwnStopTime: true}, unit.StandIn{Name: "db.service", OwnTime: true}, "db.service"},
		{Command{Unit: "db.service", Kind: OneshotUnit, StopTimeout: time.Minute}, unit.StandIn{Name: "db.service", Kind: unit.Oneshot, StopTimeout: time.Minute}, ""},
		{Command{Unit: "web.compose", Compose: file, StopTimeout: time.Minute, OwnStopTime: true},
			compose.StandIn{Name: "web.compose", File: file, StopTimeout: time.Minute, OwnTime: true}, "web.compose"},
	} {
		c.command.Env = map[string]string{"TEXT": "\xff\n\""}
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
		if err != nil || got.StandIn != c.standIn || !slices.Equal(got.Args, c.command.Args) || !slices.Contains(got.Env, "TEXT=\xff\n\"") {
			t.Errorf("%+v: the helper gets %+v with %q: %v", c.command, got.StandIn, got.Args, err)
		}
		if b.sealed() != c.sealed {
			t.Errorf("%+v: the seal is on %q", c.command, b.sealed())
		}
	}
}
