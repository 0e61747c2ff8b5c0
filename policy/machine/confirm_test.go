package machine

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

func TestOwnerRereadsItsRecords(t *testing.T) {
	// renewed acknowledges a lease renewal, but hides it from the node's mirror of the store.
	renewed := func(r *rig) {
		r.t.Helper()
		r.jump(r.lease().Renew)
		w := r.write(OpRenew)
		c := r.commit(w)
		r.step(Wrote{Req: w.Req, Outcome: policy.OutcomeOK, Rev: c.Rev})
	}
	t.Run("a current mirror is enough", func(t *testing.T) {
		r := newRig(t)
		r.owns()
		r.pass(10 * time.Second)
		if len(r.reads) > 0 {
			t.Errorf("reads = %v", r.reads)
		}
	})
	t.Run("a mirror that stands still: the owned records are read", func(t *testing.T) {
		r := newRig(t, manualRenew)
		run, _ := r.owns()
		r.unheard = true
		r.put(ownedBy(r.stranger(n1), 9)) // the acknowledged claim was lost
		renewed(r)
		if len(r.reads) > 0 {
			t.Fatalf("reads = %v after one renewal", r.reads)
		}
		renewed(r)
		r.reread()
		if r.killed() != run {
			t.Error("killed another run")
		}
	})
	t.Run("a mirror that is lost", func(t *testing.T) {
		r := newRig(t, manualRenew)
		r.owns()
		r.step(Viewed{View: policy.View{Lost: "cut"}})
		renewed(r)
		r.reread() // the record still names this node as the owner
		r.quiet()
	})
}
