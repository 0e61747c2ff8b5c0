package fault

import "strings"

// OfCleanup returns why a cleanup has failed. Up to version 0.4.0, records and state files have only a text. The words are
// those of these versions, and must not follow a change of today's messages.
func OfCleanup(stored Fault, text string) Fault {
	switch {
	case stored != "" || text == "":
		return stored
	case strings.Contains(text, "can't unmount /"), strings.Contains(text, "the unmount of a disk hangs"):
		return Unmount
	}
	return Other
}
