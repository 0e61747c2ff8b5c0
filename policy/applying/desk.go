package applying

import (
	"slices"
	"time"
)

const (
	// HoldFor is how long a node waits for a command that may have been killed. A command renews its hold much more often.
	HoldFor = 15 * time.Second

	ticketFor  = 30 * time.Second // limits how long somebody on the network can keep a request back
	ticketsMax = 256              // anybody who has seen a greeting can repeat it
)

// Desk is what a node remembers about the commands that talk to it. It is only in memory, so a restart ends all tickets
// and the hold. Times are readings of a monotonic clock.
type Desk struct {
	tickets []ticket // the oldest first
	holder  string
	until   time.Duration
	tenure  int
}

// Tenure grows each time that the node gets a holder. A command that has lost its hold and taken it again sees another number.
func (d *Desk) Tenure() int { return d.tenure }

type ticket struct {
	text  string
	until time.Duration
}

// Issue makes a random text a ticket.
func (d *Desk) Issue(random string, now time.Duration) {
	d.tickets = append(d.tickets[max(len(d.tickets)-ticketsMax+1, 0):], ticket{random, now + ticketFor})
}

// Redeem reports whether a ticket is valid, and ends it.
func (d *Desk) Redeem(text string, now time.Duration) bool {
	i := slices.IndexFunc(d.tickets, func(t ticket) bool { return t.text == text && now < t.until })
	if i >= 0 {
		d.tickets = slices.Delete(d.tickets, i, i+1)
	}
	return i >= 0
}

// Hold gives the node to a command, unless another one has it.
func (d *Desk) Hold(command string, now time.Duration) bool {
	if d.holder == "" || d.holder == command || now >= d.until {
		if d.holder != command {
			d.tenure++
		}
		d.holder, d.until = command, now+HoldFor
	}
	return d.Holds(command)
}

// Holds reports whether no other command has taken the node since this one. A hold that has only expired still counts.
func (d *Desk) Holds(command string) bool { return command != "" && d.holder == command }

// Release ends the hold of a command.
func (d *Desk) Release(command string) {
	if d.Holds(command) {
		d.holder = ""
	}
}
