package procinfo

import (
	"errors"
	"os"
	"slices"
	"strings"
)

// Leftovers describes these processes.
func Leftovers(pids []int) (all []Leftover) {
	for _, pid := range slices.Sorted(slices.Values(pids)) {
		stat, err := StatOf(pid)
		if err != nil {
			continue
		}
		p := Leftover{PID: pid, Parent: stat.Parent, Group: stat.PGID, Asleep: stat.State == 'S', Listens: listens(pid)}
		p.Work = strings.Join(stat.ticks[:], " ") + read(procFile(pid, "io"))
		_, err = Descriptors(pid)
		p.Hidden = errors.Is(err, os.ErrPermission)
		all = append(all, p)
	}
	return all
}

func listens(pid int) bool {
	listening := map[uint64]bool{}
	for _, s := range UnixSockets(pid) {
		listening[s.Inode] = s.Listens
	}
	return HasSocket(pid, listening)
}
