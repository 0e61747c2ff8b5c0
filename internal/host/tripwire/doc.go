// Package tripwire lets the kernel send a signal when a process ends, even by SIGKILL. That needs no work of any process.
//
// The end of a process closes its pipes. The kernel then signals the owner of each other end that has the flag O_ASYNC.
// Only Linux lets the caller choose that signal.
package tripwire
