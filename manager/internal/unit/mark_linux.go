package unit

import (
	"fmt"

	"github.com/regent/regent/internal/procinfo"
	"github.com/regent/regent/manager/run/samehost"
)

// markLine returns the line of the drop-in that lets regent follow the unit's processes into a login: see procinfo.Mark.
// The unit keeps its mark until the next boot, and usually gets the same one then.
func markLine(name string) string {
	mark := procinfo.ClaimMark(string(samehost.Unit(name).Service()))
	if mark == 0 {
		return ""
	}
	return fmt.Sprintf("TimerSlackNSec=%d\n", mark)
}
