package drbd

import (
	"fmt"
	"strings"
	"testing"
)

func TestADeviceIsBehindUnlessBothDisksAreCurrent(t *testing.T) {
	states := map[string]State{
		"drbd0":    {"Connected", "UpToDate", "UpToDate", ""},
		"drbd1":    {"SyncSource", "UpToDate", "Inconsistent", "7"},
		"drbd2":    {"WFConnection", "UpToDate", "DUnknown", ""},
		"drbd3":    {"StandAlone", "UpToDate", "Outdated", ""},
		"drbd4":    {"Connected", "UpToDate", "Diskless", ""},
		"drbd5":    {"Connected", "Diskless", "UpToDate", ""},
		"drbd6":    {"Unconfigured", "", "", ""},
		"drbd7":    {"Connected", "Inconsistent", "Inconsistent", ""},
		"drbd8":    {"NetworkFailure", "UpToDate", "DUnknown", ""},
		"drbd1000": {"VerifyS", "UpToDate", "UpToDate", ""},
	}
	for name, lack := range map[string]string{
		"drbd0":    "",
		"drbd1":    "is catching up, at 7 %",
		"drbd2":    "is disconnected",
		"drbd3":    "is disconnected",
		"drbd4":    "has a peer without a disk",
		"drbd5":    "has lost its disk",
		"drbd6":    "is down",
		"drbd7":    "has the disks Inconsistent/Inconsistent",
		"drbd8":    "is disconnected",
		"drbd1000": "",
		"drbd9":    "", // as with DRBD 9
	} {
		one := Devices{{Name: name, State: states[name]}}
		got := one.Behind()
		if (got == "") != (lack == "") || lack != "" && !strings.HasSuffix(got, "/dev/"+name+" "+lack) {
			t.Errorf("%s: got %q, want %q", name, got, lack)
		}
		if got := one.Unsupported(); !strings.Contains(got, "/dev/"+name+": "+Risk) {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestRemarksAreShortForManyDevicesAndEmptyForNone(t *testing.T) {
	var all Devices
	if got := all.Unsupported() + all.Behind(); got != "" {
		t.Errorf("got %q", got)
	}
	for i := range 300 {
		all = append(all, Device{Name: fmt.Sprint("drbd", i), State: State{Connection: "Unconfigured"}})
	}
	for _, got := range []string{all.Unsupported(), all.Behind()} {
		if len(got) > 400 || !strings.Contains(got, "296 more") {
			t.Errorf("got %q", got)
		}
	}
}
