package embeddedtest

import (
	"runtime"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
)

// Idle gives each member the settings with which an idle node saves CPU time: one core, and relaxed timers.
func Idle(c *memberConfig) { c.Idle = true }

func saveCPU() {
	runtime.GOMAXPROCS(1)
	samehost.RelaxTimers(10 * time.Millisecond)
}

// Talking gives each member a client inside its process. That client writes a record as often as a node renews its lease, sends a
// message as often as a node's heartbeat, and receives both from all members. It reads none of them, and decides nothing.
func Talking(c *memberConfig) { c.Talking = true }

func startTalking(s *embedded.Server, name string) error {
	login, err := s.Access(cred.Cluster).Options(name)
	if err != nil {
		return err
	}
	nc, err := nats.Connect("nats://in-process", append(login, pings...)...)
	if err != nil {
		return err
	}
	for _, subject := range []string{"kv.>", "hb.*"} {
		if _, err := nc.Subscribe("regent."+ClusterName+"."+subject, func(*nats.Msg) {}); err != nil {
			return err
		}
	}
	lease := policy.NewLease(policy.EmbeddedTTL, policy.EmbeddedKVOutage)
	go func() {
		var since time.Duration
		for range time.Tick(lease.Heartbeat) {
			_ = nc.Publish("regent."+ClusterName+".hb.member", make([]byte, 150))
			if since += lease.Heartbeat; since%lease.Renew == 0 {
				_, _ = nc.Request("$KV.regent_"+ClusterName+".probe", make([]byte, 150), lease.Request) // fails until the test has made the bucket
			}
		}
	}()
	return nil
}
