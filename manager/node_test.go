package manager

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/kv"
)

func TestExitCodes(t *testing.T) {
	wrap := func(err error) error { return fmt.Errorf("come up: %w", err) }
	for _, c := range []struct {
		err      error
		external bool
		code     int
		hint     string
	}{
		{ErrOptions, false, ExitConfig, ""},
		{ErrConfig, false, ExitConfig, ""},
		{embedded.ErrOptions, false, ExitConfig, ""},
		{bus.ErrRefused, false, ExitRefused, "cookie"},
		{bus.ErrRefused, true, ExitRefused, "--creds"},
		{kv.ErrOtherCookie, true, ExitRefused, ""},
		{embedded.ErrDataDirInUse, false, ExitDuplicate, "runs on this machine already"},
		{fmt.Errorf("%w: %w", ErrNameTaken, embedded.ErrPortTaken), false, ExitDuplicate, "runs on this machine already"},
		{embedded.ErrPortTaken, false, ExitFailed, "ports"},
		{embedded.ErrModeChanged, false, ExitFailed, "--data"},
		{ErrState, false, ExitFailed, "restore this file"},
		{bus.ErrUnreachable, false, ExitFailed, ""},
		{errors.New("anything"), false, ExitFailed, ""},
	} {
		e := exitFor(wrap(c.err), c.external)
		if e.Code != c.code || !strings.Contains(e.Hint, c.hint) || !strings.Contains(e.Reason, c.err.Error()) {
			t.Errorf("%v (external %t): %+v, want code %d, a hint with %q", c.err, c.external, e, c.code, c.hint)
		}
	}
}
