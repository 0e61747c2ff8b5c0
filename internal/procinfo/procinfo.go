// Package procinfo knows the processes of this machine, from /proc.
package procinfo
