// Package proof decides what a warden does. A warden is a second process beside each
// node. It kills the node's apps when the node dies, and certifies the death.
//
//	w := proof.Warden[group]{}
//	w.Meet(life); w.Add(g); w.Arm(at); w.All()   what the agent says
//	if w.Passed(now) || socketEnded {
//		kill(w.Begin(now))                       the agent first
//		for targets, verdict = w.Look(…); verdict == Wait; … {
//			kill(targets)
//		}
//		if verdict == Certify {
//			write(w.Certificate(record))
//		}
//	}
//
// Package manager/run/warden brings the socket, the process table and the clock.
// The simulation brings its own: a [Warden] is generic over what names a process
// group.
//
// A certificate is a compare-and-set on the node's record, which the warden reads
// after the deaths ([Life.Certificate]). So the warden needs no news of the agent's
// renewals, and it can never end the node's next life.
package proof
