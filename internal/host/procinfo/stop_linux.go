package procinfo

import (
	"fmt"
	"strings"
)

// Members describes those of the processes that still exist.
func Members(pids []int) (all []Member) {
	for _, pid := range pids {
		stat, err := StatOf(pid)
		if err != nil {
			continue
		}
		m := Member{PID: pid, Parent: stat.Parent, Group: stat.PGID, Name: Name(pid)}
		_, ids, _ := strings.Cut(read(procFile(pid, "status")), "\nUid:")
		if _, err := fmt.Sscan(ids, &m.User); err == nil {
			all = append(all, m)
		}
	}
	return all
}
