package unit

import (
	"testing"
	"time"
)

func TestOnlyAStartOrAStopExcusesAChange(t *testing.T) {
	for _, c := range []struct {
		state, kind string
		times       [4]uint64 // when the start began and ended, and the same for the stop
		want        string    // for the seconds 1 to 9
	}{
		{"inactive", "simple", [4]uint64{}, "........."},
		{"active", "notify", [4]uint64{4, 5, 2, 3}, ".xxxx...."},
		{"active", "simple", [4]uint64{4, 4, 0, 0}, "...xxx..."},
		{"activating", "notify", [4]uint64{7, 1, 3, 3}, "..x...xxx"},
		{"deactivating", "forking", [4]uint64{2, 2, 8, 1}, ".x.....xx"},
		{"failed", "notify", [4]uint64{4, 0, 0, 6}, "...xxx..."},
	} {
		all := map[string]any{"ActiveState": c.state, "Type": c.kind}
		for i, event := range []string{"InactiveExit", "ActiveEnter", "ActiveExit", "InactiveEnter"} {
			all[event+"Timestamp"] = c.times[i] * 1e6
		}
		got := []byte(".........")
		for i := range got {
			if wasChanging(all, time.Unix(int64(i+1), 0)) {
				got[i] = 'x'
			}
		}
		if string(got) != c.want {
			t.Errorf("%s %s: got %s, want %s", c.state, c.kind, got, c.want)
		}
	}
}
