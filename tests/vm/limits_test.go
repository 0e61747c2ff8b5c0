package vm

import (
	"strings"
	"testing"
)

func TestLimitsWithCgroupsVersion2(t *testing.T) {
	console := boot(t, `set -e
echo +memory +cpu +pids > /sys/fs/cgroup/cgroup.subtree_control

# Like systemd with Delegate=yes, this script starts each node in a new cgroup.
cat > /bin/delegated <<'END'
#!/bin/sh
test "$1" = node && mkdir /sys/fs/cgroup/$$ && echo $$ > /sys/fs/cgroup/$$/cgroup.procs
exec regent "$@"
END
chmod +x /bin/delegated
integration.test -test.v -test.run 'TestLimits(AreInForce|OutOfMemory)' -regent /bin/delegated

# A node without root shares its cgroup with another process. Later it is alone.
cd /tmp
echo 'apps: {web: {limits: {memory: 32M, tasks: 5}, command: [dd, if=/dev/zero, of=/dev/null, bs=200M]}}' > c.yaml
echo 'lease: 60s' >> c.yaml
service=/sys/fs/cgroup/service
mkdir $service home
chown -R nobody $service home
await() { timeout 120 sh -c "until grep '$1' log; do sleep 1; done" || { cat log; false; }; }
sleep 1000 &
other=$!
echo $other > $service/cgroup.procs
(echo 0 > $service/cgroup.procs; exec su nobody -c 'HOME=/tmp/home exec regent node --sname n@localhost --config c.yaml --new-cluster --start web') > log 2>&1 &
await 'other processes share'
kill $other
su nobody -c 'HOME=/tmp/home regent start web --on n@localhost' || true
await 'out of memory'

# The node is killed, and its warden waits in vain for the store. systemd must be able to start a process in the service's cgroup.
grep memory $service/cgroup.subtree_control
kill -9 $(head -n 1 $service/regent-node/cgroup.procs)
timeout 60 sh -c "until echo 0 > $service/cgroup.procs; do sleep 0.2; done"
grep . $service/regent-node/cgroup.procs
`, "integration")
	if !strings.Contains(console, succeeded) || strings.Contains(console, "SKIPPED") {
		t.Error("the script has failed")
	}
}
