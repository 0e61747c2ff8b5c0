//go:build linux

package upgrade

import (
	"fmt"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// The program of docs/embed.md is deployed on one peer after the other.
func TestProgramBesideTheOldestMate(t *testing.T) {
	t.Parallel()
	const billing = "./tests/examples/billing"
	h := rig.NewHost(t)
	older, newer := rig.BuildIn(t, rig.Source(t, oldestMate.Commit), billing), rig.Build(t, billing)
	peers := []string{port.Peer(t), port.Peer(t), port.Peer(t)}
	var programs [3]*rig.Process
	boot := func(i int, program string) {
		cmd := h.Command(program)
		cmd.Env = append(cmd.Env, "SELF="+peers[i], "PEERS="+strings.Join(peers, ","), "COOKIE="+rig.HostCookie, fmt.Sprint("DIR=data", i))
		programs[i] = rig.Start(t, cmd)
	}
	await := func(args ...string) {
		t.Helper()
		wait.Seeing(t, strings.Join(args, " "), func() (string, bool) {
			r := h.Run(append(args, "--server", strings.Join(peers, ","), "--cookie-file", "cookie")...)
			return r.Out + r.ErrOut, r.Code == 0
		})
	}
	rejoin := func(i int, program string) {
		boot(i, program)
		_, number, _ := strings.Cut(peers[i], ":")
		await("undrain", "regent-"+number+"@127.0.0.1")
	}
	for i := range programs {
		boot(i, older)
	}
	programs[0].Says("billing in epoch")
	await("status", "--check")

	programs[0].Terminate()
	rejoin(0, newer)
	programs[0].Says("billing in epoch")
	programs[2].Terminate()
	rejoin(2, newer)
	before := strings.Count(programs[1].Stderr(), "billing in epoch")
	programs[0].Kill()
	wait.For(t, "the peer of the last release takes over", func() bool { return strings.Count(programs[1].Stderr(), "billing in epoch") > before })
	rejoin(0, newer)
	programs[0].Says("billing in epoch")
	programs[1].Terminate()
	rejoin(1, newer)
	await("status", "--check")
	await("verify")
}
