package config

// This file reads the keys "ready", "health" and "eligible" of an app.

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
)

func defaultChecks() policy.Checks {
	return policy.Checks{
		Ready:    policy.Check{Interval: 200 * time.Millisecond, Timeout: 3 * time.Second},
		Health:   policy.Check{Interval: 5 * time.Second, Timeout: 3 * time.Second, Retries: 3},
		Eligible: policy.Check{Interval: 5 * time.Second, Timeout: 3 * time.Second, Retries: 3},
	}
}

// ParseHealth reads a value of the key "health" as YAML, with the same rules and defaults as in a file.
// The error is the first mistake, without a position.
func ParseHealth(yaml []byte) (policy.Check, error) {
	check := defaultChecks().Health
	v, err := tree.ParseYAML("health", yaml)
	if err != nil {
		return check, errors.New(err.Message)
	}
	d := newDecoder(anyZone)
	appCheck(&check, true, retries(&check)).read(&d, v, "health")
	if len(d.errors) > 0 {
		return check, errors.New(d.errors[0].Message)
	}
	return check, nil
}

func retries(c *policy.Check) key {
	return key{"retries", integer(&c.Retries, 1, 1_000_000), "This many failures in a row count. `ready` tries until `start_timeout`."}
}

// appCheck returns the field for a check. A later file may change its times, or
// replace its kind.
func appCheck(c *policy.Check, hasNotify bool, more ...key) field {
	kinds := []key{
		{"http", httpURL(&c.HTTP), "A GET must return a status from 200 to 399. `health` also accepts [a refusal of the host's name](apps.md#how-do-i-know-that-an-app-works)."},
		{"tcp", hostPort(&c.TCP).before(defaultToLocalhost), "The address must accept a connection."},
		{"exec", command(&c.Exec), "The command must exit with 0."},
		{"notify", boolean(&c.Notify).printIfUnset(func() bool { return !c.Notify }, ""), "The app must send `READY=1` for `ready`, or `WATCHDOG=1` for `health`."},
	}
	names, allowed := "http, tcp, exec and notify", "`notify`, or a check"
	if !hasNotify {
		kinds, names, allowed = kinds[:len(kinds)-1], "http, tcp and exec", "a check"
	}
	trust := []key{
		{"ca_file", text(&c.CAFile, "a file").before(warnAboutExpansion), "Trust only the certificates in this PEM file."},
		{"skip_verify", boolean(&c.SkipVerify).printIfUnset(func() bool { return !c.SkipVerify }, ""), "Accept every certificate."},
	}
	f := block(slices.Concat(kinds, trust, []key{
		{"interval", duration(&c.Interval, 10*time.Millisecond), "The time between two checks."},
		{"timeout", duration(&c.Timeout, time.Millisecond), "A check fails if it takes longer."},
	}, more))
	f.allowed = allowed
	forgetKind := func() { c.HTTP, c.TCP, c.Exec, c.Notify = "", "", nil, false }
	f.read = func(d *decoder, v tree.Value, what string) {
		if v.IsText() && v.Text == "notify" && hasNotify {
			forgetKind()
			c.Notify, c.CAFile, c.SkipVerify = true, "", false
			return
		}
		before, given := len(d.errors), 0
		keys := slices.Clone(f.keys)
		for i := range kinds {
			keys[i].field = keys[i].before(func(*decoder, *tree.Value) { forgetKind(); given++ })
		}
		earlier, trustGiven := *c, false // a later file replaces both keys
		c.CAFile, c.SkipVerify = "", false
		for i := range trust {
			keys[len(kinds)+i].field = trust[i].before(func(*decoder, *tree.Value) { trustGiven = true })
		}
		if findKey(keys, "retries") == nil { // users often copy "retries" from "health" to "ready"
			keys = append(keys, key{name: "retries", field: field{read: func(d *decoder, v tree.Value, what string) {
				d.warnf(v.At, "%s has no effect: the node tries until start_timeout is over", what)
			}}})
		}
		if v.IsText() && v.Text != "" {
			forgetKind()
		} else {
			d.object(v, what, what+".", keys)
		}
		if len(d.errors) == before && (given > 1 || !c.IsSet()) {
			d.errorf(v.At, "%s needs exactly one of %s", what, names).Hint = checkHint(v, what)
		}
		switch https := strings.HasPrefix(strings.ToLower(c.HTTP), "https:"); {
		case https && !trustGiven:
			c.CAFile, c.SkipVerify = earlier.CAFile, earlier.SkipVerify
		case c.CAFile != "" && c.SkipVerify:
			d.errorf(v.At, "%s has both ca_file and skip_verify", what).Hint = "remove one of them"
		case !https && (c.CAFile != "" || c.SkipVerify):
			d.errorf(v.At, "%s has ca_file or skip_verify, but no https URL", what).Hint = "remove the key, or write a URL that begins with https://"
		}
	}
	return f.printIfUnset(func() bool { return !c.IsSet() }, "")
}

func defaultToLocalhost(_ *decoder, v *tree.Value) {
	if strings.HasPrefix(v.Text, ":") {
		v.Text = "localhost" + v.Text
	}
}

var webAddress = lazy.Compile(`^https?://([^\s/?#]*@)?(\[[^\s/]+\]|[^\s/?#:@]+)(:\d{1,5})?([/?#]\S*)?$`)

func httpURL(dst *string) field {
	return bind(dst, "URL", quoteIfSet, func(d *decoder, v tree.Value, what string) string {
		s := d.text(v, "a URL for "+what)
		if s != "" && !webAddress.MatchString(s) {
			d.expected(v, "a URL like http://localhost:8080/health for "+what)
		} else if s != "" {
			d.warnAboutURL(v)
		}
		return s
	})
}
