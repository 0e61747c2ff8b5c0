package explain

import (
	"fmt"
	"time"

	"github.com/regent/regent/policy/status"
)

// ExitText says when, where and how the instance has ended.
func ExitText(e *status.Exit, zone *time.Location) string {
	return status.OneLine(fmt.Sprintf("last exit at %s on %s: %s", status.TimeIn(e.Time, zone, status.TimeFormat), e.Node, e.Reason))
}
