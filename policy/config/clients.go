package config

// This file judges the command line of a running process, by the table in escape.go.

import (
	"path"
	"slices"
	"strings"
)

// Client describes a process that hands work to a daemon.
type Client struct {
	Program Escape

	Launches bool // the call begins a container or a service of systemd-run, and is no mere visit to one
}

// IsSSH reports whether the call may only be the transport of a program such as rsync or git.
func (c Client) IsSSH() bool { return c.Program == "ssh" }

// ClientOf takes the arguments of a process, and the name that the kernel has for it. It looks behind no wrapper: the
// wrapped program has a process of its own, for just as long as it runs.
func ClientOf(args []string, name string) (_ Client, ok bool) {
	if len(args) == 0 {
		return Client{}, false
	}
	c := programOf(args, name)
	program := c.escape()
	if program == "" {
		return Client{}, false
	}
	hasGuests := c.managesContainers() || program == "systemd-run" || program == "run0"
	return Client{Program: program, Launches: hasGuests && !c.endsByItself()}, true
}

// programOf skips the interpreter of a script such as podman-compose. The kernel names the process after the script, in at most 15 bytes.
func programOf(args []string, name string) call {
	const nameMax = 15
	i := slices.IndexFunc(args, func(arg string) bool {
		base := path.Base(arg)
		return base == name || len(name) == nameMax && strings.HasPrefix(base, name)
	})
	if i < 0 || i > 2 { // the line #! has room for one option
		i = 0
	}
	return call{args[i], args[i+1:]}
}
