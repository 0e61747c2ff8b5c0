package agent

import (
	"fmt"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/trouble"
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
				text = fmt.Sprintf("its program %s was replaced on disk, and the old one still runs", path)
			}
		}
		if text != shown {
			shown = text
			l.Post(machine.Remarked{App: app, Kind: trouble.Replaced, Text: text, Advice: "Run: regent restart " + string(app)})
		}
	}
}
