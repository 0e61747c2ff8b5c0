package unit

import (
	"fmt"
	"os"
	"strings"

	"github.com/coreos/go-systemd/v22/dbus"
	wire "github.com/godbus/dbus/v5"
)

// companion is a kind of transient unit that accompanies a service. None has a process before it is stopped.
//
// The two holders do what Before=regent.service would. That line would make the node's boot wait for the service's disks,
// and would be a cycle for a service with After=multi-user.target.
type companion string

const (
	witness     companion = "wanted.slice"  // systemd stops it with the service if somebody asks for that, but not after a crash
	unitHolder  companion = "turn.service"  // a shutdown stops the service only when the stand-in has closed the gate
	mountHolder companion = "disks.service" // a shutdown keeps the network's file systems until the stand-in has ended
)

var companions = []companion{witness, unitHolder, mountHolder}

func (c companion) of(name string) string {
	return strings.TrimSuffix(sliceOf(name), "slice") + string(c)
}

func (c companion) properties(name string) []dbus.Property {
	set := func(key string, value any) dbus.Property {
		return dbus.Property{Name: key, Value: wire.MakeVariant(value)}
	}
	all := []dbus.Property{set("IgnoreOnIsolate", true), set("CollectMode", "inactive-or-failed")}
	hold := func(held string, until file) []dbus.Property {
		wait := dbus.PropExecStart([]string{flock, "--shared", until.of(name), "/bin/true"}, true)
		wait.Name = "ExecStop"
		return append(all, dbus.PropDescription("regent's hold on "+held), dbus.PropAfter(held),
			dbus.PropType("oneshot"), dbus.PropRemainAfterExit(true), wait, set("TimeoutStopUSec", ^uint64(0)))
	}
	switch c {
	case unitHolder:
		return hold(name, gate)
	case mountHolder:
		return hold("remote-fs.target", variables)
	}
	return append(all, dbus.PropDescription("regent's watch on "+name), dbus.PropAfter(name), set("PartOf", []string{name}), set("DefaultDependencies", false))
}

// accompany starts the companions that don't run.
func (s service) accompany() error { return s.accompanyBy(companions...) }

func (s service) accompanyBy(some ...companion) error {
	for _, c := range some {
		mode := "ignore-dependencies" // a hanging mount must not delay the start
		if c == witness {
			mode = "replace"
		}
		if _, err := s.StartTransientUnitContext(s.ctx, c.of(s.name), mode, c.properties(s.name), nil); err != nil {
			if st, _ := s.other(c.of(s.name)).state(); !st.transient {
				return fmt.Errorf("systemd refuses %s: %w", c.of(s.name), err)
			} else if _, err = s.StartUnitContext(s.ctx, c.of(s.name), mode, nil); err != nil {
				return err
			}
		}
	}
	_, err := s.other(witness.of(s.name)).await(func(st state) bool { return !st.busy })
	return err
}

// accompanyAgain follows a start by somebody else. The witness must not hide a stop that has come meanwhile.
func (s service) accompanyAgain() error {
	err := s.accompany()
	if st, _ := s.state(); err == nil && st.active != "active" && st.active != "reloading" {
		return s.other(witness.of(s.name)).dismiss()
	}
	return err
}

// dismiss stops the companion that s is connected to.
func (s service) dismiss() error {
	_, err := s.StopUnitContext(s.ctx, s.name, "replace", nil)
	if err == nil {
		_, err = s.await(func(st state) bool { return !st.busy })
	}
	return err
}

func (s service) other(name string) service { return service{s.Conn, s.ctx, name} }

// witnessOf returns the cgroup of the witness, or nil if the witness is stopped. Each start of the witness makes another cgroup.
func witnessOf(name string) os.FileInfo {
	info, _ := os.Stat(cgroupRoot + "/regent.slice/" + witness.of(name))
	return info
}

// Interruption says for people that somebody has stopped a started unit through systemd. It is empty otherwise.
func Interruption(name string) string {
	if witnessOf(name) != nil {
		return ""
	}
	return fmt.Sprintf("down: its unit was stopped through systemd, as in an upgrade. The node waits for: systemctl start %s", name)
}
