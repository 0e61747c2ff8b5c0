// Package security attacks real nodes and their servers. Each test does what somebody without the
// right to it may try: an app with its own NATS login, a person with a client's certificate, a
// stranger who reaches the ports, or another user of the machine.
//
// An attack that does nothing proves nothing. So each test also shows that the same attack works
// where it is allowed.
package security
