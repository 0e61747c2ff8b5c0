package unit

import (
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy/trouble"
)

// vertex is one unit in systemd's graph of dependencies.
type vertex struct {
	pulls, pulledBy []string // a start of a unit also starts what it pulls
	isApp           bool

	// Only a mount that systemd can start has these.
	what, where, fileSystem string
}

// graph returns a unit by its name.
type graph func(name string) vertex

var (
	bootTarget = lazy.Compile(`^(local-fs|remote-fs|sysinit|basic|multi-user|graphical|default)\.target$`)
	// The option _netdev proves nothing: ext4 on iSCSI has it too.
	madeForSharing = lazy.Compile(`^(nfs4?|cifs|smb3|smbfs|afs|9p|virtiofs|lustre|gfs2?|ocfs2|gpfs|beegfs|pvfs2|(fuse\.)?(ceph|glusterfs|sshfs|davfs|s3fs|rclone|juicefs|moosefs))$`)
	withoutDisk    = lazy.Compile(`^((tmp|ram|hugetlb|config|debug|trace|rpc_pipe|squash|sys)fs|nfsd|proc|mqueue|bpf|binfmt_misc|fusectl)$`)
	remoteSource   = lazy.Compile(`^(//|[^/=]+:/)`)
)

// isDisk reports whether two machines must not have this mount at once.
func (v vertex) isDisk() bool {
	return v.where != "" && !madeForSharing.MatchString(v.fileSystem) && !withoutDisk.MatchString(v.fileSystem) && !remoteSource.MatchString(v.what)
}

// reach returns a unit, and all that follow from it.
func reach(name string, next func(name string) []string) []string {
	all := []string{name}
	for i := 0; i < len(all); i++ {
		for _, other := range next(all[i]) {
			if !slices.Contains(all, other) {
				all = append(all, other)
			}
		}
	}
	return all
}

// disksOf returns the disks that the start of a service mounts, and that the machine would not have from its boot.
func (g graph) disksOf(service string) (disks []string) {
	reach(service, func(name string) []string {
		if bootTarget.MatchString(name) || strings.HasSuffix(name, ".slice") || strings.HasSuffix(name, ".device") || name == "-.mount" {
			return nil
		}
		v := g(name)
		if v.isDisk() && !g.bootsWithout(service, name) {
			disks = append(disks, fmt.Sprintf("%s (%s)", v.where, name))
		}
		return v.pulls
	})
	slices.Sort(disks)
	return disks
}

// bootsWithout reports whether a boot starts a mount for another reason than an app. An enabled app is no such
// reason: each standby would mount the owner's disk.
func (g graph) bootsWithout(service, mount string) bool {
	return slices.ContainsFunc(reach(mount, func(name string) []string {
		if name == service || bootTarget.MatchString(name) {
			return nil
		}
		if v := g(name); !v.isApp {
			return v.pulledBy
		}
		return nil
	}), bootTarget.MatchString)
}

func mountWarning(service string, disks []string) trouble.Trouble {
	t := trouble.Trouble{Kind: trouble.Mount}
	if len(disks) > 0 {
		t.Text = fmt.Sprintf("the start of %s mounts %s, and nothing unmounts it, so two machines can mount a shared disk at once and destroy its data",
			service, strings.Join(disks, ", "))
		t.Advice = "Remove a shared disk from fstab and the mount units, and give the app the key mount: see docs/disks.md. If each machine has its own disk, mount it at boot"
	}
	return t
}
