// Package ownsocket (not for users) lets the processes of one user on one machine find each other, and talk.
//
// It uses abstract sockets. No cleaner can remove them, and no environment moves them. Every user can connect
// to such a socket or make one, so both ends ask the kernel who the other is. Only Linux has them.
package ownsocket
