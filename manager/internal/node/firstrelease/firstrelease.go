// Package firstrelease forwards to package migrate.
package firstrelease // SHIM

import "github.com/regent/regent/manager/internal/node/migrate"

// See package migrate.
var KeyHint, MoveGroups = migrate.KeyHint, migrate.MoveGroups
