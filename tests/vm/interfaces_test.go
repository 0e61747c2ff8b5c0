package vm

import (
	"strings"
	"testing"
)

// The three voters talk over network 0. Each of the networks 1 to 8 has another kind of interface, an app, and the client c.
// The interfaces 9 and 10 have no neighbours. The clock of the guest counts instructions, so the times don't depend on the host.
const interfacesScript = `set -e
for module in ` + modules + `; do insmod /modules/$module.ko; done
mkdir -p /run
kinds='1 2 3 4 5 6 7 8'
on() { IP netns exec "$@"; }
plug() { IP link add $m$2 up master switch$1 type veth peer eth$2 netns $m; }
for n in 0 $kinds; do IP link add switch$n up type bridge; done
i=0
for m in a b c; do
	i=$((i + 1))
	IP netns add $m
	for n in 0 $kinds; do plug $n $n; done
	plug 1 1b
	IP -n $m -batch - <<-END
		link add net1 type bond mode active-backup miimon 100
		link set eth1 master net1
		link set eth1b master net1
		link add net2 link eth2 type vlan id 20
		link add pair type bond mode balance-xor miimon 100
		link set eth3 master pair
		link set pair up
		link add tagged up link pair type vlan id 30
		link add net3 type bridge
		link set tagged master net3
		link add net4 link eth4 type macvlan mode bridge
		link add net5 link eth5 type ipvlan mode l2
		addr add 10.106.0.$i/24 dev eth6
		link add net6 type vxlan id 6 group 239.1.1.6 dev eth6 dstport 4789
		link add net7 type bond mode balance-alb miimon 100
		link set eth7 master net7
		link add net8 type bridge
		link set eth8 master net8
		link add net9 type dummy
		link add net10 type gre local 10.0.0.$i remote 10.0.0.99
		addr add 10.0.0.$i/24 dev eth0
		link set lo up
		$(for n in 0 $kinds; do echo link set eth$n up; done)
		$(for n in $kinds 9 10; do echo link set net$n up; echo addr add 10.$n.0.$i/24 dev net$n; done)
	END
done
{
	printf '%s\n' 'lease: 10s' 'servers: [n@a, n@b, n@c]' 'hosts: {a: 10.0.0.1, b: 10.0.0.2, c: 10.0.0.3}' distributed:
	for n in $kinds 9 10; do echo "- {app: vip$n, nodes: [n@a, n@b]}"; done
	echo apps:
	for n in $kinds 9 10; do echo "  vip$n: {floating_ip: 10.$n.0.9}"; done
} > c.yaml
regent cookie init
on c regent node --sname n@c --config c.yaml --log-level warn &
for m in b a; do
	on $m regent node --sname n@$m --config c.yaml --log-level warn $(printf ' --start vip%s' $kinds 9 10) &
done

ask() { on b regent "$@" --server 10.0.0.2:4222; }
expect() { "$@" || { echo "not true: $*"; ask status; false; }; }
await() { for i in $(seq 60); do "$@" >/dev/null 2>&1 && return; sleep 1; done; expect "$@"; }
holds() { [ "$(IP -n $1 -4 -o addr | sed -n 's|.* 10\.\([0-9]*\)\.0\.9/.*|\1|p' | sort -n | xargs)" = "$2" ]; }
served() { for n in $kinds; do on c ping -c1 -W1 10.$n.0.9 >/dev/null || { echo "no answer on net$n"; return 1; }; done; }
alarmed() { ! ask status --check >said && [ "$(sed -n 's/.*nobody answers on net\(.\).*/\1/p' said | sort -u | xargs)" = "$kinds" ]; }
block() { for port; do IP link set $port nomaster; done; }
open() { for port; do IP link set $port master switch${port:1:1}; done; }
ports() { for m; do for n in $kinds 1b; do echo $m$n; done; done; }
stays() { for i in $(seq 8); do expect holds a "$kinds 9 10"; sleep 1; done; }

await holds a "$kinds 9 10"
await served
await ask status --check

echo "step: the bond loses its active cable"
IP link set a1 down
stays
expect served
IP link set a1 up

echo "step: all ports stop forwarding"
block $(ports a b)
stays
expect alarmed
open $(ports a b)
stays
expect served

echo "step: the owner's ports stop forwarding"
block $(ports a)
sleep 5
expect holds b "$kinds"
expect holds a "9 10"
expect served
expect alarmed

echo "step: they forward again"
open $(ports a)
await holds a "$kinds 9 10"
await served
await ask status --check
`

func TestAnAddressLeavesABlockedPortOnEachKindOfInterface(t *testing.T) {
	if !strings.Contains(boot(t, interfacesScript), succeeded) {
		t.Error("the script has failed")
	}
}
