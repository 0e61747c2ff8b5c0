// Command embedded is a Go program that is a node itself: the app, the node and the NATS server are
// one binary. Three copies of it form a cluster, and the counter runs on exactly one of them.
//
// In three terminals, in this directory:
//
//	go run . -name node1@lxw -config cluster.yaml -data data/1
//	go run . -name node2@lxw -config cluster.yaml -data data/2
//	go run . -name node3@lxw -config cluster.yaml -data data/3
//
// When all three nodes are up, node1 counts. Kill node1 (kill -9): two seconds later another node
// continues from the last count. Start node1 again: it takes the counter over, with its count.
// Ctrl-C stops a node gracefully.
//
// The program does not decide where the counter runs. It only registers the app. With every start
// regent tells the app the reason and the epoch. A later instance has a higher epoch, and the app
// writes it with its data.
package main
