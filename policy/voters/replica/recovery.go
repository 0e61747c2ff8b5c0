package replica

import (
	"time"

	"github.com/regent/regent/policy"
)

// CheckEvery is how often a node asks the store's leader whether it has missed a change.
const CheckEvery = 5 * time.Second

// noticeMax is how long a node needs to notice that it gets no changes any more. A check fails after two attempts
// of 400 ms. The check that is under way may be excused, and may displace the next one: see policy.LeaderBusy.
const noticeMax = CheckEvery + 2*time.Second

// RecoveryWait returns how long a recovery keeps the nodes away from the store. The sessions are those that it has kept.
//
// The replica that is left may lack the latest claim of an app. A node that has not noticed the loss of its server
// could reach that replica through another connection, and claim the app. Either of two times prevents a second copy:
//   - After the longest lease, the owner of the lost claim has ended the app. That holds however late a node notices.
//   - After noticeMax, each node knows that its records are old, and claims no such app before its next snapshot.
//     That covers an owner whose session was lost too, or whose witnesses are all left.
func RecoveryWait(sessions []policy.SessionRecord) time.Duration {
	wait := noticeMax
	for _, s := range sessions {
		if s.State == policy.SessionLive {
			wait = max(wait, min(s.Lease(), policy.TTLMax))
		}
	}
	return wait
}
