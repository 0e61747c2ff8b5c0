package fault

import (
	"errors"
	"fmt"
	"io"
	"testing"
)

func TestOnlyTheTextOfAnOldRecordIsRead(t *testing.T) {
	for text, want := range map[string]Fault{
		"can't unmount /a: busy":                               Unmount,
		"the mount or the unmount of a disk hangs (see dmesg)": Unmount,
		"exit status 1":                                        Other,
		"":                                                     "",
	} {
		if got := OfCleanup("", text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
		if got := OfCleanup(Other, text); got != Other {
			t.Errorf("%q has changed the fault to %q", text, got)
		}
	}
}

func TestAFaultSurvivesWrapping(t *testing.T) {
	err := fmt.Errorf("db: %w", Unmount.Mark(io.EOF))
	if Of(err) != Unmount || !errors.Is(err, io.EOF) || err.Error() != "db: EOF" || Of(io.EOF) != Other || Of(nil) != "" {
		t.Errorf("%v has the fault %q", err, Of(err))
	}
}
