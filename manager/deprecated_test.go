package manager

import (
	"errors"
	"testing"
)

func TestDeprecatedOptionsBecomeNATS(t *testing.T) {
	o := Options{
		Name: "node1@lxw", Config: configured(t, threeNodes),
		Server: "nats://h:1", JetStream: "$JS.d.API", InboxPrefix: "in", Access: Access{Token: "t", TLSFirst: true},
	}
	n, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	if want := (Access{Server: "nats://h:1", JetStream: "$JS.d.API", InboxPrefix: "in", Token: "t", TLSFirst: true}); n.opts.NATS != want || !n.plan.external {
		t.Errorf("got %+v, want %+v", n.opts.NATS, want)
	}
	creds := Options{Creds: "file"}
	if err := creds.forwardDeprecated(); err != nil || creds.NATS.Creds != "file" {
		t.Errorf("Creds becomes %+v, %v", creds.NATS, err)
	}
	o.NATS.Server = "nats://other:1"
	if _, err := New(o); !errors.Is(err, ErrOptions) {
		t.Errorf("old and new fields together: %v", err)
	}
}

func TestOutputSaysWhetherALineIsFromStderr(t *testing.T) {
	var got []bool
	a := &reporter{opts: &Options{Output: func(l Line) { got = append(got, l.Stderr) }}} //lint:ignore SA1019 old programs read it
	a.print(Line{Stream: "stdout"})
	a.print(Line{Stream: "stderr"})
	if got[0] || !got[1] {
		t.Errorf("Stderr of a line from stdout, and of one from stderr: %v", got)
	}
}
