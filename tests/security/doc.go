// Package security attacks real nodes and their servers. Each test plays one
// attacker: an app with its own NATS login, a person with a client's
// certificate, a stranger who reaches the ports, or another user of the
// machine.
//
// Each test also shows that the same steps succeed with enough permissions.
// Otherwise a broken attack would pass the test.
package security
