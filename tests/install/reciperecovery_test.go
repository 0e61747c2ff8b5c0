//go:build linux

package install

import (
	"testing"
	"time"
)

// slowRecovery lets the recoveries of a recipe outlast each limit of regent and systemd. Its methods do nothing for nil.
type slowRecovery struct {
	unit  string
	file  string        // a part of the path of a file that the recovery opens
	takes time.Duration // more than the limits for the start and for the health check
	crash string        // optional, on the owner: makes the server recover while it runs
}

func (s *slowRecovery) install(t *testing.T, c *cluster) {
	if s == nil {
		return
	}
	for _, m := range c.all {
		onHost(t, "gcc", "-shared", "-fPIC", "-o", m.path("/usr/lib/holdopen.so"), "testdata/holdopen.c")
		m.asRoot(t, "echo /usr/lib/holdopen.so >/etc/ld.so.preload")
	}
}

// hold also shortens the package's own limit for a start, which is up to a quarter of an hour.
func (s *slowRecovery) hold(t *testing.T, machines ...*machine) {
	if s == nil {
		return
	}
	for _, m := range machines {
		m.asRoot(t, "cd /run/systemd/system; mkdir -p "+s.unit+".service.d; cd "+s.unit+`.service.d
			printf '[Service]\nTimeoutStartSec=10\n' >short.conf; systemctl daemon-reload
			printf %s `+s.file+" >/run/hold")
	}
}

// outlast waits for the time of the recovery, and then lets it end. The same start of the server must then take a record.
func (s *slowRecovery) outlast(t *testing.T, r *recipeTrial, held ...*machine) {
	if s == nil {
		return
	}
	owner := r.instances()[0]
	start := "systemctl show --value -p InvocationID " + s.unit
	before := owner.asRoot(t, start)
	time.Sleep(s.takes / 2)
	written := len(r.records.all())
	time.Sleep(s.takes / 2)
	if len(r.records.all()) > written {
		t.Fatal("the server takes records, so it does not recover")
	}
	t.Log(owner.asRoot(t, "regent status"))
	for _, m := range held {
		m.asRoot(t, "rm /run/hold")
	}
	r.records.awaitMore(t)
	equal(t, "the start that has recovered on "+owner.name, owner.asRoot(t, start), before)
}

func (r *recipeTrial) recoverInPlace(t *testing.T) {
	if r.recovery == nil || r.recovery.crash == "" {
		return
	}
	r.recovery.hold(t, r.a)
	r.a.asRoot(t, r.recovery.crash)
	r.recovery.outlast(t, r, r.a)
	r.hasAllRecords(t, "the recovery on a")
	r.removeSetAside(t)
}
