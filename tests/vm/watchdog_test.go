package vm

import (
	"strings"
	"testing"
)

// Node a has the watchdog and runs the app. Node b is the only voter, and the standby at the end.
const watchdogScript = `set -e
insmod /modules/watchdog.ko
insmod /modules/softdog.ko
mkdir /freezer
mount -t cgroup -o freezer freezer /freezer
cat > c.yaml <<'END'
lease: 10s
servers: [b@vm]
hosts: {vm: 127.0.0.1}
distributed: [{app: web, nodes: [a@vm, b@vm]}]
apps: {web: {command: [sh, -c, 'echo "web runs on $REGENT_NODE" >/dev/console; echo $$ >pid; exec sleep 1000']}}
END
echo 'watchdog: /dev/watchdog' > a.yaml
regent cookie init
await() { for i in $(seq 120); do "$@" && return; sleep 1; done; false; }
watchdog() { grep -qx $1 /sys/class/watchdog/watchdog0/state; }
boot_a() {
	rm -f pid
	regent node --sname a --config c.yaml --config a.yaml --start web --log-level warn & a=$!
	await test -s pid
	watchdog active
}
regent node --sname b --config c.yaml --log-level warn & b=$!

for signal in TERM KILL STOP; do
	echo "step: $signal"
	boot_a
	kill -$signal $a
	await watchdog inactive
	wait $a || true
done

echo "step: the warden is killed, and the quorum is lost"
boot_a
for pid in $(cat /proc/$a/task/*/children); do grep -q regent-warden /proc/$pid/cmdline && kill -KILL $pid; done
kill -STOP $b
await test ! -e /proc/$(cat pid)
rm pid
sleep 7 # longer than the watchdog's timeout
kill -CONT $b
kill -0 $a || boot_a # on a slow machine the warden kills the node at its deadline
await test -s pid

regent start web --on b@vm
mkdir /freezer/web
cat pid > /freezer/web/cgroup.procs
echo FROZEN > /freezer/web/freezer.state
echo "step: stuck at $(cat /proc/uptime)"
kill -KILL $a
sleep 60
`

func TestWatchdogResetsOnlyForAStuckProcess(t *testing.T) {
	switch _, end, ok := strings.Cut(boot(t, watchdogScript), "step: stuck"); {
	case !ok:
		t.Error("the script has failed, or the machine was reset too early")
	case strings.Contains(end, "web runs on"):
		t.Error("the app started again before the reset")
	case !strings.Contains(end, "softdog: Initiating system reboot"):
		t.Error("the machine was not reset")
	}
}
