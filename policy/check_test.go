package policy

import (
	"errors"
	"testing"
	"time"
)

func TestWhenFailedHealthChecksMeanAHang(t *testing.T) {
	results := map[rune]error{'+': nil, '-': errors.New("refused"), '?': ErrNotChecked}
	for name, c := range map[string]struct {
		ready  bool
		checks string // one each second; only the last one finds the hang
		worked time.Duration
	}{
		"after ready, every failure counts":     {true, "--", 0},
		"a slow start has until start_timeout":  {false, "-------", 0},
		"a success ends the start":              {false, "-+--", time.Second},
		"a success resets the count":            {true, "-+-+--", 3 * time.Second},
		"a problem of the node changes nothing": {true, "?-???-", 0},
	} {
		checks := Checks{Ready: Check{Notify: c.ready}, Health: Check{Retries: 2}, StartTimeout: 5 * time.Second}
		var h Health
		for n, r := range c.checks {
			var hangs bool
			h, hangs = checks.CountHealth(h, results[r], time.Duration(n)*time.Second)
			if hangs != (n == len(c.checks)-1) || (h.Problem == "") != (r == '+') {
				t.Errorf("%s: check %d: hangs = %v, %+v", name, n, hangs, h)
			}
		}
		if h.WorkedAt != c.worked || h.Problem != "health check failed (2 of 2): refused" {
			t.Errorf("%s: %+v", name, h)
		}
	}
}
