package policy

// Shortage is what a node lacked when it stood still. Only for display.
type Shortage string

// The shortages.
const (
	ShortOfProcessor Shortage = "processor"
	ShortOfMemory    Shortage = "memory"
	ShortOfDisk      Shortage = "disk"
	Suspended        Shortage = "signal"
	BusyGoroutines   Shortage = "goroutines"
)

// Explain says why a node stood still. The text begins with the word for the cause.
func (s Shortage) Explain() string {
	switch s {
	case ShortOfMemory:
		return "memory: the node stood still, because its machine is short of memory"
	case ShortOfDisk:
		return "disk: the node stood still, because it waited for a disk"
	case BusyGoroutines:
		return "processor: the node stood still, because its program has too many busy goroutines"
	case Suspended:
		return "processor: the node stood still, because a signal or a debugger has stopped it"
	}
	return "processor: the node stood still, because its machine is overloaded or was suspended"
}
