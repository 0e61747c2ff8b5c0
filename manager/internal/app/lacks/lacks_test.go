package lacks

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestJoinNamesEachLackOnce(t *testing.T) {
	port, device := errors.New("no port. Free it"), errors.New("no device")
	err := Join(nil, port, Join(errors.New("no port. Free it"), device))
	if err.Error() != "no port. Free it. Also: no device" || !errors.Is(err, device) || !slices.Equal(Split(err), []error{port, device}) {
		t.Errorf("got %q", err)
	}
	if Join(nil, nil) != nil || Join(port, nil) != port || Split(nil) != nil {
		t.Error("fewer than two errors have made a list")
	}
}

func TestBriefPrefersCausesToWaysOut(t *testing.T) {
	for count, want := range map[int]string{2: "image 2 is missing. Pull", 12: "image 12 is missing. To see", 100: "image 20 is missing; and 80 more. To see"} {
		var err error
		for i := range count {
			err = Join(err, fmt.Errorf("image %d is missing. Pull it from its registry", i+1))
		}
		if got := Brief(err); !strings.Contains(got, want) || len(got) > briefMax {
			t.Errorf("%d lacks: %s", count, got)
		}
	}
}
