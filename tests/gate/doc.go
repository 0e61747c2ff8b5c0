// Package gate tests the script run, through which the Makefile runs all tests of whole systems.
package gate
