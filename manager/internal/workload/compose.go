package workload

// project is a Docker Compose project, which the node holds like a unit.
type project struct{ unit }

func (b project) problems() Problems {
	fault, err := b.process().Examine(b.Hurry)
	found := problemIf(err, "compose", b.Compose, fault)
	if b.groupMayMount() {
		return b.unlessMountedLater(found)
	}
	return found
}
