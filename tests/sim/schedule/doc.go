// Package schedule simulates a year in the life of a job: the rules of policy/job, with owners that die, hang and have
// wrong clocks, and with a store that delays writes, loses answers and serves old records.
//
// It takes from package sim that only one owner at a time is within its lease.
package schedule
