package procinfo

import (
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"
)

// Leftovers describes the processes in a cgroup.
func Leftovers(cgroup string) (all []Leftover) {
	if cgroup == "" {
		return nil
	}
	for _, pid := range slices.Sorted(slices.Values(processesIn(cgroup))) {
		stat, _ := os.ReadFile(procFile(pid, "stat"))
		f := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:])) // from field 3 of proc_pid_stat(5) on
		if len(f) < 15 {
			continue
		}
		io, _ := os.ReadFile(procFile(pid, "io"))
		p := Leftover{PID: pid, Asleep: f[0] == "S", Listens: listens(pid), Work: strings.Join(f[11:15], " ") + string(io)}
		_, err := os.ReadDir(procFile(pid, "fd"))
		p.Hidden = errors.Is(err, os.ErrPermission)
		p.Parent, _ = strconv.Atoi(f[1])
		p.Group, _ = strconv.Atoi(f[2])
		all = append(all, p)
	}
	return all
}

func listens(pid int) bool {
	const acceptsConnections = "00010000"
	table, _ := os.ReadFile(procFile(pid, "net/unix"))
	listening := map[string]bool{}
	for line := range strings.Lines(string(table)) {
		if f := strings.Fields(line); len(f) > 6 && f[3] == acceptsConnections {
			listening["socket:["+f[6]+"]"] = true
		}
	}
	files, _ := os.ReadDir(procFile(pid, "fd"))
	return slices.ContainsFunc(files, func(file os.DirEntry) bool {
		target, _ := os.Readlink(procFile(pid, "fd/"+file.Name()))
		return listening[target]
	})
}
