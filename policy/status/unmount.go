package status

import "strings"

// IsAboutUnmount reports whether a text quotes the error of an unmount. Such an error is stored as that of a cleanup, so only
// its words tell the two apart.
func IsAboutUnmount(text string) bool {
	return strings.Contains(text, "can't unmount /") || strings.Contains(text, "the unmount of a disk hangs")
}
