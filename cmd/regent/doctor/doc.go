// Package doctor checks a machine and a cluster, and says what is wrong and what to do. It changes
// nothing, except the key that tests whether writes work.
//
// Each check has one of four results. OK. Warning: it works, but something should be fixed. Failed:
// a node would not work. Skipped: there was nothing to check.
package doctor
