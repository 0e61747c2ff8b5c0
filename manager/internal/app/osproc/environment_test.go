package osproc

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

func TestEnvOmitsSecretsAndLaterSourcesWin(t *testing.T) {
	base := []string{
		"PATH=/bin", "HOME=/root", "EMPTY=", "TWICE=1", "TWICE=2", "WITH=a=b", "NATS_CA=/ca", "PWD=/somewhere",
		"REGENT_COOKIE=secret", "REGENT_COOKIE_FILE=/secret", "REGENT_NATS_CREDS=/outer", "REGENT_APP=outer",
		"NATS_CREDS=/creds", "NATS_NKEY=x", "NATS_USER=x", "NATS_PASSWORD=x", "NATS_TOKEN=x", "NATS_KEY=x", "NATS_CERT=x",
		"NATS_CONTEXT=x", "NATS_SEED=x", "NATS_JWT=x", "NATS_URL=nats://u:p@host:4222", "NOTIFY_SOCKET=/run/x",
	}
	c := Command{App: config.App{Dir: "/srv", Env: map[string]string{"KEY": "value", "HOME": "/srv/home", "REGENT_COOKIE_X": "secret", "REGENT_EPOCH": "999", "NATS_CREDS": "/the/apps/own"}}}
	s := run.Start{
		App: "myapp", Node: "n1@h", Cluster: "default", Session: "uuid", Epoch: 18446744073709551615,
		StartType: policy.StartTakeover, From: "n2@h", Args: json.RawMessage("{\n \"a\": [1, 2]\n}"),
		Phases: []policy.Phase{{Name: "init"}, {Name: "init", Of: "db"}, {Name: "go"}},
	}
	want := []string{
		"EMPTY=", "HOME=/srv/home", "KEY=value", "NATS_CA=/ca", "NATS_CREDS=/the/apps/own", "PATH=/bin", "PWD=/srv",
		"REGENT_APP=myapp", `REGENT_ARGS={"a":[1,2]}`, "REGENT_CLUSTER=default", "REGENT_EPOCH=18446744073709551615",
		"REGENT_NATS_CA=/ca", "REGENT_NATS_CERT=/cert", "REGENT_NATS_CREDS=/creds", "REGENT_NATS_INBOX=in", "REGENT_NATS_KEY=/key",
		"REGENT_NATS_URL=tls://h:4222", "REGENT_NODE=n1@h",
		"REGENT_SESSION=uuid", "REGENT_START_FROM=n2@h", "REGENT_START_PHASES=init,db:init,go", "REGENT_START_TYPE=takeover",
		"TWICE=2", "WITH=a=b",
	}
	if got := c.environment(base, s, NATS{"tls://h:4222", "in", "/creds", "/ca", "/cert", "/key"}).list(); !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestEnvironmentOfANormalStart(t *testing.T) {
	want := []string{
		"NATS_URL=nats://host:4222",
		"REGENT_APP=", "REGENT_ARGS=null", "REGENT_CLUSTER=", "REGENT_EPOCH=0", "REGENT_NODE=", "REGENT_SESSION=",
		"REGENT_START_FROM=", "REGENT_START_PHASES=", "REGENT_START_TYPE=normal",
	}
	got := Command{}.environment([]string{"NATS_URL=nats://host:4222"}, run.Start{StartType: policy.StartNormal, From: "n2@h"}, NATS{}).list()
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}
