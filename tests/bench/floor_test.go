//go:build linux

package bench

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"time"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/embeddedtest"
	"github.com/regent/regent/tests/kit/wait"
)

// leastFailovers times only the steps that no failover of commands can leave out, in a loop without any node:
// kill the old commands, write the proof, and for each app write the claim, start the command and record the start.
// In the second series, each command also gets its login files.
func (b *lab) leastFailovers(count, rounds int) (plain, withLogins series) {
	servers := embeddedtest.StartCluster(b.t, 3)
	store, err := kv.Open(b.t.Context(), servers.Client(), kv.Options{Cluster: "default", Replicas: 3})
	rig.Check(b.t, err)
	dead := (servers.StreamLeader("KV_regent_default") + 1) % 3
	servers.Stop(dead)
	defer servers.Stop((dead + 1) % 3)
	defer servers.Stop((dead + 2) % 3)
	wait.For(b.t, "two voters take writes", func() bool { _, err := store.Probe(b.t.Context()); return err == nil })

	var running []*exec.Cmd
	killAll := func() {
		for _, cmd := range running {
			_ = cmd.Process.Kill()
		}
		for _, cmd := range running {
			_ = cmd.Wait()
		}
	}
	defer killAll()
	authority, record, turns := servers.Authority(), make([]byte, 300), make(chan struct{}, 2*runtime.GOMAXPROCS(0))
	failOver := func(round int, logins bool) float64 {
		dir, node := b.tempDir("least"), fmt.Sprint("round", round)
		file := stampFile{b.t, filepath.Join(dir, "stamps")}
		time.Sleep(settle)
		begin := time.Now()
		killAll()
		_, err := store.Probe(b.t.Context())
		rig.Check(b.t, err)
		start := func(app string) (*exec.Cmd, error) {
			turns <- struct{}{}
			defer func() { <-turns }()
			if own := filepath.Join(dir, app); logins {
				login, err := authority.NewLogin(cred.Grant{Name: app, App: app})
				if err := cmp.Or(err, os.Mkdir(own, 0o700), login.Write(own)); err != nil {
					return nil, err
				}
			}
			cmd := exec.Command(b.path("stamp"), file.path, node+" "+app)
			return cmd, rig.Spawn(cmd)
		}
		started, errs := make([]*exec.Cmd, count), make([]error, count)
		async.Each(appNames(count), func(i int, app string) {
			key := node + "." + app
			rev, _, err := store.CASKey(b.t.Context(), key, record, 0, "")
			if err == nil {
				started[i], err = start(app)
			}
			if err == nil {
				_, _, err = store.CASKey(b.t.Context(), key, record, rev, "")
			}
			errs[i] = err
		})
		running = nil
		rig.Check(b.t, errors.Join(errs...))
		running = started
		return millis(file.allRunOn(node, count).Sub(begin))
	}
	failOver(0, false) // there is nothing to kill yet
	for i := range rounds {
		plain, withLogins = append(plain, failOver(2*i+1, false)), append(withLogins, failOver(2*i+2, true))
	}
	return plain, withLogins
}
