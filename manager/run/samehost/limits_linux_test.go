package samehost

import (
	"maps"
	"testing"
)

func TestFindHomes(t *testing.T) {
	const v2 = "46 36 0:42 / /cg rw shared:9 - cgroup2 cgroup2 rw,nsdelegate\n"
	for name, tt := range map[string]struct {
		mountinfo, cgroups string
		want               map[controller]string
	}{
		"not mounted":        {"", "0::/a", nil},
		"service":            {v2, "0::/a:b.service", map[controller]string{version2: "/cg/a:b.service"}},
		"the node has moved": {v2, "0::/regent-node", map[controller]string{version2: "/cg"}},
		"both versions": {
			v2 + "37 36 0:33 / /one rw - cgroup cgroup rw,cpu,pids", "1:cpu,pids:/a\n0::/",
			map[controller]string{version2: "/cg", cpu: "/one/a", pids: "/one/a"},
		},
		"container": {"37 36 0:33 /docker/1 /one rw - cgroup cgroup rw,memory", "4:memory:/docker/1", map[controller]string{memory: "/one"}},
	} {
		if got := findHomes(tt.mountinfo, tt.cgroups); !maps.Equal(got, tt.want) {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}
