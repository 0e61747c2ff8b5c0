package unit

import (
	"slices"
	"strings"
	"testing"
)

func TestDisksOfAUnit(t *testing.T) {
	const direct = "db>m"
	for _, c := range []struct {
		name, edges, what, fileSystem string
		named                         bool
	}{
		{"required", direct, "/dev/sdb", "ext4", true},
		{"through another unit, with a cycle", "db>x x>db x>m", "UUID=1", "", true},
		{"iSCSI", direct, "/dev/disk/by-path/ip-10.0.0.1:3260-iscsi-iqn:x", "xfs", true},
		{"only the enabled app wants it at boot", "db>m multi-user.target>umbrella umbrella>db", "/dev/sdb", "", true},
		{"only another app wants it at boot", "db>m multi-user.target>app app>m", "/dev/sdb", "", true},
		{"in fstab", "db>m local-fs.target>m", "/dev/sdb", "", false},
		{"another service wants it at boot", "db>m multi-user.target>x x>m", "/dev/sdb", "", false},
		{"not pulled in", "x>m", "/dev/sdb", "", false},
		{"NFS", direct, "files:/db", "", false},
		{"Samba", direct, "//files/db", "auto", false},
		{"a cluster file system", direct, "/dev/sdb", "gfs2", false},
		{"memory", direct, "tmpfs", "tmpfs", false},
	} {
		disks := graph(func(name string) vertex {
			v := vertex{isApp: name == "app"}
			if name == "m" {
				v.what, v.where, v.fileSystem = c.what, "/srv", c.fileSystem
			}
			for edge := range strings.FieldsSeq(c.edges) {
				if from, to, _ := strings.Cut(edge, ">"); from == name {
					v.pulls = append(v.pulls, to)
				} else if to == name {
					v.pulledBy = append(v.pulledBy, from)
				}
			}
			return v
		}).disksOf("db")
		if slices.Equal(disks, []string{"/srv (m)"}) != c.named {
			t.Errorf("%s: got %q", c.name, disks)
		}
	}
}
