// Package chaos puts real clusters through faults and observes them from outside. The nodes are
// "regent node" processes with their servers, each on its own host.
//
// A host is a network namespace, a PID namespace, a mount namespace and a cgroup. Because of the
// PID namespace, a node can't check the processes of another host, as on real machines. The hosts
// are connected by a bridge in one more namespace. One nft table there holds all faults of the
// network, and is always replaced as a whole. Nothing is changed in the namespaces of the machine.
// A host ends with its first process. That process ends with the test, even if the test is killed.
//
// A disk that stalls is a file system on a loop device (a volume). A separate process thaws it when
// the test ends or is killed.
//
// Apps are processes with one child (stagehand). A recorder runs outside of all hosts with the
// highest priority. It holds a pidfd of each app process and writes down when the process began and
// when it was gone. A client that no fault touches reads the records of the store. Other clients on
// each host do compare-and-sets. All these observations are a trace (package trace). Package
// checkers judges the cluster by this trace alone.
//
//	make chaos          all rows, some minutes; needs root, ip and nft
//	make chaos-short    the rows that CI runs
//	make soak           random faults, DURATION=, SEED=
//	make soak-calm      random stalls and loads that no app may die of, DURATION=, SEED=
//	make chaos-run      random faults for ten candidates of regent run, DURATION=, SEED=
//	make chaos-address  floating_ip beside keepalived
//	make examples       examples/redis and examples/address on such hosts
//
// Without these commands, or without root, the tests are skipped and say so. Only make examples
// fails without root.
package chaos
