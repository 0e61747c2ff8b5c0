package policy

import (
	"fmt"
	"time"
)

// Shortage is what a process has waited for while it stood still. Empty: unknown.
type Shortage string

// The shortages.
const (
	ShortOfProcessor Shortage = "processor"
	ShortOfMemory    Shortage = "memory"
	ShortOfDisk      Shortage = "disk"
	Suspended        Shortage = "signal"
)

// Explain says why a node stood still for so long. The text begins with the word for the cause.
func (s Shortage) Explain(d time.Duration) string {
	still := fmt.Sprintf("the node stood still for %v", d.Round(100*time.Millisecond))
	switch s {
	case ShortOfProcessor:
		return "processor: " + still + ", because the machine is overloaded. Run: regent doctor"
	case ShortOfMemory:
		return "memory: " + still + ", because the machine is short of memory. Run: regent doctor"
	case ShortOfDisk:
		return "disk: " + still + ", because it waited for a disk"
	case Suspended:
		return "processor: " + still + ", because a signal or a debugger has stopped it"
	}
	return "processor: " + still + ". The machine is overloaded, or something has paused the process"
}
