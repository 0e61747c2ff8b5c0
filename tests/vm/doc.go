// Package vm runs regent in a virtual machine with Debian's kernel. There a test may change all
// cgroups, load modules and reset the machine. Run it with "make vm".
package vm
