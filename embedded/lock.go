package embedded

import "errors"

// ErrDataDirInUse is wrapped when another server or node uses the data directory.
var ErrDataDirInUse = errors.New("data directory is in use")

const lockFile = "lock"
