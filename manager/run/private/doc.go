// Package private checks that only this user can have written a file or a directory.
//
// A node may run as root, and it kills the processes that its files name. So it must not trust a
// file that another user can have written or put there.
//
// On Windows only the type of a file is checked, because its mode means nothing there.
package private
