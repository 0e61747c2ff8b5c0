package osproc

import "errors"

// User says which user a command runs as. The zero value is the user of this process.
type User struct {
	Name  string // empty: the user of this process
	Group string // empty: the main group of the user
}

// ErrNotRoot means that only root can start a command as another user.
var ErrNotRoot = errors.New("only a node that runs as root can start a command as another user")

// identity is a user of this machine.
type identity struct {
	ids []int    // of the user, the main group and the supplementary groups
	env []string // the variables that a login sets
}
