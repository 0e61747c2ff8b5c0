package agent

import (
	"fmt"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

// reportReplaced makes a remark while an instance runs a program that has been replaced on disk.
func (l *loop) reportReplaced(app policy.App, i *run.Instance) {
	for shown, gone := "", false; !gone; {
		text := ""
		select {
		case <-i.Gone():
			gone = true
		case path := <-i.Replaced():
			if path != "" {
				text = fmt.Sprintf("its program %s was replaced on disk, and the old one still runs. Run: regent restart %s", path, app)
			}
		}
		if text != shown {
			shown = text
			l.Post(machine.Remarked{App: app, Kind: status.RemarkReplaced, Text: text})
		}
	}
}
