package applying

import (
	"strconv"
	"testing"
)

func TestATicketIsValidOnce(t *testing.T) {
	var d Desk
	d.Issue("a", 0)
	d.Issue("late", 0)
	if d.Redeem("", 0) || d.Redeem("b", 0) || !d.Redeem("a", 0) || d.Redeem("a", 0) || d.Redeem("late", ticketFor) {
		t.Errorf("%+v", d)
	}
	for i := range 10 * ticketsMax {
		d.Issue(strconv.Itoa(i), 0)
	}
	if len(d.tickets) != ticketsMax || !d.Redeem(strconv.Itoa(10*ticketsMax-1), 0) {
		t.Errorf("%d tickets", len(d.tickets))
	}
}

func TestOneCommandHoldsANode(t *testing.T) {
	var d Desk
	if d.Holds("") || !d.Hold("a", 0) || d.Hold("b", HoldFor-1) || !d.Hold("a", HoldFor-1) || d.Hold("b", HoldFor) {
		t.Fatalf("before the end of the hold: %+v", d)
	}
	if d.Release("b"); !d.Holds("a") || !d.Hold("b", 2*HoldFor) || d.Holds("a") {
		t.Fatalf("after the end of the hold: %+v", d)
	}
	if d.Release("b"); d.Holds("b") || !d.Hold("a", 2*HoldFor) {
		t.Fatalf("after a release: %+v", d)
	}
}
