package project

import "time"

// Purpose has the facts that tell a server from a task, such as a migration. A task often uses the image of a server.
type Purpose struct {
	Awaited  bool // another service waits for its completion
	Needed   bool // another service depends on it
	OnHost   bool // it is in the machine's network, so the files publish none of its ports. An explicit restart: "no" marks a task
	Declared bool // the files give it ports, a healthcheck, or a restart after each exit

	ImageChecks  bool // it runs the default program of an image that has a healthcheck
	ImageExposes bool // it runs the default program of an image that exposes ports

	BorrowsCheck bool // only its image has a healthcheck, which is meant for another program

	Passed  bool // its healthcheck has passed
	Listens bool // it has listened on a port for which ServesOn is true
}

// Socket has the facts about a port that a container has opened for clients from outside.
type Socket struct {
	Port    uint16
	UDP     bool
	Exposed bool // by the image
}

// ServesOn reports whether an open port makes the service a server. A task may have one for a debugger,
// and the socket of a UDP client looks like that of a server.
func (p Purpose) ServesOn(s Socket) bool {
	const clientPortMin = 1024
	return s.Exposed || (p.Needed || p.OnHost) && (!s.UDP || s.Port < clientPortMin)
}

// MayFinish reports whether the exit code 0 means that the service has done its work.
func (p Purpose) MayFinish(ran time.Duration) bool {
	serves := p.Declared || p.ImageChecks || p.Passed || p.Listens || p.ImageExposes && (p.Needed || ran > time.Minute)
	return p.Awaited || !serves
}

// RerunsAfterThaw is false for a service that the files mark as a task, because a task must not run twice.
func (p Purpose) RerunsAfterThaw(rule RestartRule) bool { return !p.Awaited && !rule.Never }
