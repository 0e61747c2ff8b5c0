// Package embeddedtest runs real servers for tests. [Start] runs one server in the test's process.
// [StartCluster] runs a cluster in which each server has its own process, so that Kill can use
// SIGKILL and Pause can use SIGSTOP.
//
// The processes of a cluster run the test binary again. An environment variable
// makes that binary run a server instead of its tests. These processes end with
// the test process, even if it is killed.
//
// All servers share one cookie. Everything is stopped when the test ends. The test fails if a
// goroutine or a process is left. Because of this check, tests that use Start can't run in parallel
// with others.
package embeddedtest
