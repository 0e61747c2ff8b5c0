// Package imports depends on the user only through another package.
package imports

import (
	"testing"

	"github.com/regent/regent/tests/gate/testdata/rest/asks"
)

func TestSameName(t *testing.T) { t.Log(asks.User) }
