package drbd

// Step is one step of a demotion.
type Step string

// The steps. All but Unmount are commands of DRBD.
const (
	Disconnect  Step = "disconnect --force"
	ForceDetach Step = "detach --force"
	ResumeIO    Step = "resume-io"
	Unmount     Step = "unmount"
	Secondary   Step = "secondary"
	Down        Step = "down"
	Up          Step = "up"
)

// Demotion lists the steps that demote a side. If the I/O is suspended during an unmount, the caller asks again.
// With its disk attached, ResumeIO would acknowledge the waiting writes, which the peer lacks.
// Without Disconnect, a peer with old data could connect after the detach, and take those writes.
func Demotion(s Side) []Step {
	if s.Suspended {
		return []Step{Disconnect, ForceDetach, ResumeIO, Unmount, Secondary, Down, Up}
	}
	return []Step{Unmount, Secondary}
}
