// Package carrier keeps a short loss of a link's carrier short.
//
// When a link loses its carrier, Linux forgets the hardware addresses of its neighbours. It then asks for them once a
// second, and no sooner when the carrier is back. So a loss of 1.1 s stops all traffic for 2 s, and can use up a lease.
package carrier
