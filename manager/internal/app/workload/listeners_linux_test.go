package workload

import (
	"net"
	"os"
	"slices"
	"testing"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/internal/app/run"
)

func TestWhichListenersAreTheAppsOwn(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = server.Close() }()
	address := server.Addr().String()
	check := ", health: {tcp: '" + address + "'}"
	for name, c := range map[string]struct {
		keys       string
		pid        int
		inGo, want bool
	}{
		"the port of the check":  {keys: check, pid: os.Getpid(), want: true},
		"a random port":          {pid: os.Getpid()},
		"the check asks a proxy": {keys: check},
		"Go with a check":        {keys: check, inGo: true, want: true},
		"Go without a check":     {inGo: true},
	} {
		d := define(t, "web: {command: [sh]"+c.keys+"}")
		if c.inGo {
			d.InGo = func() run.Application { return nil }
		}
		own := Of(d).Listeners(c.pid, procinfo.Listeners(procinfo.Self))
		if slices.ContainsFunc(own, func(l procinfo.Listener) bool { return l.String() == address }) != c.want {
			t.Errorf("%s: got %v", name, own)
		}
	}
}
