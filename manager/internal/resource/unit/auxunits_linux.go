package unit

import (
	"fmt"
	"os"

	"github.com/coreos/go-systemd/v22/dbus"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/resource/service"
)

const (
	stopMarker  systemd.AuxUnit = "wanted.slice" // systemd stops it with the service if somebody asks for that, but not after a crash
	unitDelay   systemd.AuxUnit = "turn.service" // a shutdown stops the service only when the stand-in has closed the gate
	restartHold systemd.AuxUnit = "hold.service" // see presence
)

var auxUnits = []systemd.AuxUnit{stopMarker, unitDelay, systemd.DisksDelay}

func propertiesOf(aux systemd.AuxUnit, name string) []dbus.Property {
	switch aux {
	case unitDelay:
		return systemd.ShutdownDelay(name, systemd.Gate.Of(name))
	case restartHold:
		return append(systemd.StopDelay(name, holdFile.Of(name), service.HoldMax), systemd.Set("PartOf", []string{name}), systemd.Set("DefaultDependencies", false))
	case systemd.DisksDelay:
		return systemd.DisksDelayOf(name)
	}
	return systemd.AuxProperties(dbus.PropDescription("regent's watch on "+name), dbus.PropAfter(name),
		systemd.Set("PartOf", []string{name}), systemd.Set("DefaultDependencies", false))
}

// startAux starts those of these auxiliary units that don't run, and waits for the stop marker.
func (s conn) startAux(some ...systemd.AuxUnit) error {
	for _, aux := range some {
		if err := s.startOne(aux); err != nil {
			return err
		}
	}
	if err := s.AwaitBegin(); err != nil { // the marker starts after the unit
		return err
	}
	_, err := s.Other(stopMarker.Of(s.Name)).Settle()
	return err
}

// startOne does not wait for the start.
func (s conn) startOne(aux systemd.AuxUnit) error {
	name, mode := aux.Of(s.Name), systemd.Alone // a hanging mount must not delay the start
	if aux == stopMarker {
		mode = systemd.Replace
	}
	err := s.Other(name).StartTransient(mode, propertiesOf(aux, s.Name))
	if err == nil {
		return nil
	}
	if transient, _ := systemd.UnitProperty[bool](s.Other(name), "Transient"); !transient {
		return fmt.Errorf("systemd refuses %s: %w", name, err)
	}
	return s.Other(name).Start(mode)
}

// restartAux follows a start by somebody else. The stop marker must not hide a stop that has come meanwhile.
func (s conn) restartAux() error {
	err := s.startAux(auxUnits...)
	if st, _ := s.state(); err == nil && st.Active != "active" && st.Active != "reloading" {
		return s.Other(stopMarker.Of(s.Name)).Dismiss()
	}
	return err
}

// markerOf returns the cgroup of the stop marker, or nil if the marker is stopped. Each start of the marker makes another cgroup.
func markerOf(name string) os.FileInfo {
	info, _ := os.Stat(string(samehost.UnitSlices.Child(stopMarker.Of(name))))
	return info
}

// Interruption says for people that somebody has stopped a started unit through systemd. It is empty otherwise.
func Interruption(name string) string {
	if markerOf(name) != nil {
		return ""
	}
	if procinfo.MayBeInstalling() { // a start by hand could run half of the new files
		return "down: its unit was stopped through systemd, as in an upgrade. The node waits until the packages are installed"
	}
	return fmt.Sprintf("down: its unit was stopped through systemd, as in an upgrade. The node waits for: systemctl start %s", name)
}
