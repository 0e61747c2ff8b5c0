package notify

// How does a lost quorum get its end if the sender restarts meanwhile? The store can't keep that, so a file does.

import (
	"encoding/json"
	"os"
	"path/filepath"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/policy/audit/incident"
)

// outageFile is empty for a process without a directory.
func (o Options) outageFile() string {
	if o.Dir == "" {
		return ""
	}
	return filepath.Join(o.Dir, "outage-"+o.Name+".json")
}

// loadOutage returns nil if there is none. A damaged file costs only the message of the end.
func loadOutage(file string) *incident.Outage {
	var o incident.Outage
	if found, err := disk.ReadJSON(file, &o); !found || err != nil || o.Told == "" {
		return nil
	}
	return &o
}

func (s *incidentSender) saveOutage() {
	if s.Dir == "" {
		return
	}
	text, _ := json.Marshal(s.outage) // always encodes
	if err := disk.Replace(s.outageFile(), text); err != nil {
		s.Logger.Warn("after a restart, this process would not send that the quorum is back", "err", err)
	}
}

func (s *incidentSender) forgetOutage() {
	if s.outage != nil && s.Dir != "" {
		_ = os.Remove(s.outageFile()) // there may be none
	}
	s.outage = nil
}
