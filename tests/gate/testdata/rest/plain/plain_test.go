// Package plain has tests that leave something out, each in another way.
package plain

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/regent/regent/tests/kit/ownprocess"
	"github.com/regent/regent/tests/kit/scope"
)

func TestWhole(t *testing.T)       { t.Run("part", func(*testing.T) {}) }
func TestWholeIfSlow(t *testing.T) { scope.Slow(t) }
func TestShorter(t *testing.T)     { scope.Short(t) }
func TestProperty(t *testing.T)    { rapid.Check(t, func(*rapid.T) {}) }
func TestSubtest(t *testing.T) {
	t.Run("part", func(t *testing.T) { t.Skip("a sample of a skipped test") })
}
func TestNotInRecord(*testing.T) {}

// A test of another package has the same name, and is finished.
func TestSameName(t *testing.T) { t.Skip("a sample of a skipped test") }

func TestSubtestOfOwnProcess(t *testing.T) {
	if ownprocess.Done(t) {
		return
	}
	t.Run("part", func(t *testing.T) { t.Skip("a sample of a skipped test") })
}
