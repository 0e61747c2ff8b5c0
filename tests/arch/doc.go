// Package arch has tests about the source itself: which package may import which and why, that the
// core stays pure, and that the documents match the code.
//
// The tests read all files, whatever system they are built for, so build tags hide nothing. If your
// change breaks a test, look for the reason in its table first. If your change is better than the
// rule, change the table and its reason.
package arch
