package cgroup

import (
	"maps"
	"testing"

	"github.com/regent/regent/internal/host/procinfo"
)

func TestFindHomes(t *testing.T) {
	type paths = map[string]string
	v2 := procinfo.Mount{Root: "/", Path: "/cg", Type: "cgroup2", Options: "rw,nsdelegate"}
	for name, tt := range map[string]struct {
		mounts  []procinfo.Mount
		cgroups paths
		want    map[Controller]Dir
	}{
		"not mounted":        {[]procinfo.Mount{{Root: "/", Path: "/tmp", Type: "tmpfs"}}, paths{"": "/a"}, nil},
		"service":            {[]procinfo.Mount{v2}, paths{"": "/a:b.service"}, map[Controller]Dir{version2: "/cg/a:b.service"}},
		"the node has moved": {[]procinfo.Mount{v2}, paths{"": "/regent-node"}, map[Controller]Dir{version2: "/cg"}},
		"both versions": {
			[]procinfo.Mount{v2, {Root: "/", Path: "/one", Type: "cgroup", Options: "rw,cpu,pids"}},
			paths{"cpu": "/a", "pids": "/a", "": "/"},
			map[Controller]Dir{version2: "/cg", CPU: "/one/a", Tasks: "/one/a"},
		},
		"container": {
			[]procinfo.Mount{{Root: "/docker/1", Path: "/one", Type: "cgroup", Options: "rw,memory"}},
			paths{"memory": "/docker/1"},
			map[Controller]Dir{Memory: "/one"},
		},
	} {
		if got := findHomes(tt.mounts, tt.cgroups); !maps.Equal(got, tt.want) {
			t.Errorf("%s: got %v, want %v", name, got, tt.want)
		}
	}
}
