package arch

import (
	"slices"
	"strings"
	"testing"
)

func TestVirtualTimeIsSafeForTheRaceDetector(t *testing.T) {
	for _, f := range loaded(t).files {
		if f.pkg != "tests/kit/bubble" && slices.Contains(f.imports(), "testing/synctest") && strings.Contains(read(t, f.path), "synctest.Test(") {
			t.Errorf("%s calls synctest.Test, which can crash the race detector; call bubble.Test", f.path)
		}
	}
}
