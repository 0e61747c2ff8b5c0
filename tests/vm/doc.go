// Package vm runs regent in virtual machines with Debian's kernel. There a test may change all
// cgroups, load modules and reset a machine. Run it with "make vm".
package vm
