// Package asks depends on the user, and so do its tests.
package asks

import "os"

var User = os.Getuid()
