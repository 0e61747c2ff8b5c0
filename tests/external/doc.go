// Package external tests nodes with external NATS servers. The tests run real
// nats-server processes with configuration files, real regent nodes, and shell
// scripts as apps. They also move clusters between embedded and external
// servers, and change the number of voters.
//
// The tests check what users see: exit codes, the status, the records in the bucket, and what the
// apps have written. An app writes one line for each start. It takes a lock that the kernel frees
// when the last process of its group has ended. If it can't get the lock, it writes that too. So
// the tests notice two instances at a time, even for a moment.
package external
