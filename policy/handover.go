package policy

// HandoverMax is the largest state that an app may hand over, in bytes. The first release had the same limit.
// Every node gets a copy, over the connection that also renews its lease.
const HandoverMax = 512 << 10

// Handover is the value of the key handover.APP: the state that the last instance of an epoch has left for
// its successor. It gives no right to run the app, and no decision of the protocol reads it.
type Handover struct {
	App   App
	Epoch Epoch  // of the instance that has left the state
	State []byte // empty: a later epoch has begun
}

// DueWith reports whether the node may publish the state before it writes a record. The write must end the
// epoch: it releases the app, or closes the node's session. Until then, another instance may start in this epoch
// and outdate the state.
func (h Handover) DueWith(rec Record) bool {
	releases := rec.App != nil && rec.App.App == h.App && rec.App.Owner.Empty() && rec.App.Owner.Epoch == h.Epoch
	return len(h.State) > 0 && (releases || rec.Node != nil && rec.Node.State == SessionClosed)
}

// For returns the state if it is valid for an instance of app with this epoch, and otherwise nil. Epochs
// only grow, so no instance can have run between an epoch and the next one.
func (h Handover) For(app App, epoch Epoch) []byte {
	if h.App != app || h.Epoch == 0 || epoch != h.Epoch+1 || len(h.State) == 0 {
		return nil
	}
	return h.State
}
