// Package frozen has the lists of flags, JSON fields, values, keys, subjects and metrics that users rely on.
//
// The tests of the product compare their names with these lists, through tests/kit/frozen. The test here compares
// the lists with those of each release, so that nobody can remove a name together with its line.
package frozen
