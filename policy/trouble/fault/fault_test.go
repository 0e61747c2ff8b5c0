package fault

import (
	"errors"
	"fmt"
	"io"
	"testing"
)

func TestOnlyTheTextOfAnOlderNodeIsRead(t *testing.T) {
	for _, c := range []struct {
		read func(Fault, string) Fault
		text string
		want Fault
	}{
		{OfNode, "a start would fail: no such file", Untried},
		{OfNode, "crash loop: ended; last lines: The current data was last on a@h", CrashLoop},
		{OfNode, "the nodes have not looked at the app's data yet", DataUnchecked},
		{OfNode, "db: can't write a stamp into /a: permission denied", Unwritable},
		{OfNode, "/a is empty or missing. The current data was last on a@h", WrongData},
		{OfNode, "can't unmount /a: busy", Unmount},
		{OfNode, "exit status 1", Other},
		{OfNode, "", ""},
		{OfApp, "db starts nowhere (on_failure: block): the cleanup failed", CleanupBlocks},
		{OfApp, "db starts nowhere, because its disk may still be mounted: can't unmount /a", UnmountBlocks},
		{OfApp, "waits for its data. On a@h: /a is empty", NoData},
		{OfApp, "waits until its local copy on a@h is certainly dead", LocalCopy},
		{OfApp, "waits for an unmount on a@h: /a is mounted", ForeignMount},
		{OfCleanup, "the mount or the unmount of a disk hangs (see dmesg)", Unmount},
		{OfWait, "the store to answer", NoStore},
		{OfWait, "the specification to be stored", Other},
	} {
		if got := c.read("", c.text); got != c.want {
			t.Errorf("%q: got %q, want %q", c.text, got, c.want)
		}
		if got := c.read(Other, c.text); got != Other {
			t.Errorf("%q has changed the fault to %q", c.text, got)
		}
	}
}

func TestAFaultSurvivesWrapping(t *testing.T) {
	err := fmt.Errorf("db: %w", Unmount.Mark(io.EOF))
	if Of(err) != Unmount || !errors.Is(err, io.EOF) || err.Error() != "db: EOF" || Of(io.EOF) != Other || Of(nil) != "" {
		t.Errorf("%v has the fault %q", err, Of(err))
	}
}
