package vm

import (
	"strings"
	"testing"
)

const watchdogScript = `set -e
insmod /modules/watchdog.ko
insmod /modules/softdog.ko
mkdir /freezer
mount -t cgroup -o freezer freezer /freezer
cat > c.yaml <<'END'
lease: 10s
watchdog: /dev/watchdog
hosts: {vm: 127.0.0.1}
distributed: [{app: web, nodes: [a@vm]}]
apps: {web: {command: [sh, -c, 'echo $$ >pid; exec sleep 1000']}}
END
regent cookie init
await() { for i in $(seq 120); do "$@" && return; sleep 1; done; false; }
watchdog() { grep -qx $1 /sys/class/watchdog/watchdog0/state; }
boot_node() {
	rm -f pid
	regent node --sname a --config c.yaml --start web --log-level warn & a=$!
	await test -s pid
	watchdog active
}

for signal in TERM KILL; do
	echo "step: $signal"
	boot_node
	kill -$signal $a
	await watchdog inactive
	wait $a || true
done

boot_node
mkdir /freezer/web
cat pid > /freezer/web/cgroup.procs
echo FROZEN > /freezer/web/freezer.state
echo "step: stuck at $(cat /proc/uptime)"
kill -KILL $a
sleep 19 # then the lease of 10 + 11 s may be over
`

func TestWatchdogResetsOnlyForAStuckProcess(t *testing.T) {
	switch _, end, ok := strings.Cut(boot(t, watchdogScript), "step: stuck"); {
	case !ok:
		t.Error("the script has failed, or the machine was reset too early")
	case !strings.Contains(end, "softdog: Initiating system reboot"):
		t.Error("the machine was not reset in time")
	}
}
