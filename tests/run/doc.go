// Package run tests "regent run" from the outside: the real program, real NATS servers, real signals and a real terminal.
// The tests need Linux, bash, and the commands flock and setsid.
package run
