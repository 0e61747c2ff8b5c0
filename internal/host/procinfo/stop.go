package procinfo

import "slices"

// Member is a process in the cgroup of a command.
type Member struct {
	PID, Parent, Group int
	User               int // the real ID
	Name               string
}

// StopTargets returns who gets the stop signal of a command, as arguments for kill(2), and the process groups for which the
// stop then waits. group and user are those with which the command has begun.
//
// That is only the command's group, unless it has changed its user. su and runuser start their work in another group. At a
// signal of their own they kill it two seconds later, whatever the stop timeout is. So the work gets the signal instead.
func StopTargets(members []Member, group, user int) (targets, groups []int) {
	byPID := map[int]Member{}
	for _, m := range members {
		byPID[m.PID] = m
	}
	groups = []int{group}
	spared, hasSpared := map[int]bool{}, map[int]bool{}
	for _, m := range members {
		parent, hasParent := byPID[m.Parent]
		isWork := parent.Name == "su" || parent.Name == "runuser"
		if isWork {
			spared[parent.PID] = true
			hasSpared[parent.Group] = true
		}
		isLeftBehind := !hasParent && m.User != user // a daemon whose su has ended
		if (isWork || isLeftBehind) && m.Group > 1 && !slices.Contains(groups, m.Group) {
			groups = append(groups, m.Group)
		}
	}
	for _, g := range groups {
		if !hasSpared[g] {
			targets = append(targets, -g)
			continue
		}
		for _, m := range members {
			if m.Group == g && !spared[m.PID] {
				targets = append(targets, m.PID)
			}
		}
	}
	return targets, groups
}
