// Package rig builds and starts what the tests of whole systems need:
//
//   - [Regent], [Build] and [Release] build programs.
//   - [Start] starts a [Process], and a [Host] runs regent with files of its own.
//   - A [Cluster] has three nodes inside the test's process.
//   - A [Server] is a stock nats-server.
//   - A [Wire] is a link with delay and loss.
//
// What the tests of single packages need too, such as wait and natstest, is in tests/kit.
//
// A test with three real nodes looks like this:
//
//	c := rig.NewCluster(t, "distributed: [{app: web, timeout: 0s, nodes: [node1@lxw, node2@lxw, node3@lxw]}]\n")
//	c.Apps = func(node string) map[string]func() manager.Application {
//		return map[string]func() manager.Application{"web": newWeb}
//	}
//	for _, name := range []string{"node1", "node2", "node3"} {
//		c.Boot(name)
//	}
//	c.StartOn("web", "node1", "node2", "node3")
//	c.Ready("web")
//	c.Halt("node1")
//	c.Until("web has moved", "node2", func(s manager.ClusterStatus) bool { return s.Apps[0].Node == "node2@lxw" })
//
// To kill or pause a node, run it as a process of a [Host].
//
// The end of a test ends everything that the test has started. Programs and processes need Linux.
package rig
