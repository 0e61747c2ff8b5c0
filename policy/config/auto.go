package config

// This file has the word "auto". It names each default that no other value can stand for, because it depends on
// other keys, on a unit or on the machine. Reading the word is the same as never having read the key.

import (
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy/config/tree"
)

const auto = "auto"

func isAuto(v tree.Value) bool { return v.IsText() && v.Text == auto }

// sharedAutoKeys are the keys of "defaults" that take the word. In an app, it turns such a default off.
var sharedAutoKeys = []string{
	"freeze", "start_timeout", "max_lag", "database_copies", "on_crash_loop",
	"stop.timeout", "restart.when", "restart.max", "restart.within", "restart.backoff",
}

// withoutAuto returns the leaf with null in the place of the word.
func (l leaf) withoutAuto() leaf {
	if isAuto(l.value) && slices.Contains(sharedAutoKeys, l.path()) {
		l.value = tree.Value{At: l.value.At, Kind: tree.Null, Spelled: true, Erlang: l.value.Erlang}
	}
	return l
}

// orAuto returns a field that also takes the word. The function undoes what an earlier file has set.
func (f field) orAuto(reset func(*decoder)) field {
	read := f.read
	f.takesAuto = true
	f.read = func(d *decoder, v tree.Value, what string) {
		if isAuto(v) {
			reset(d)
			return
		}
		if word := strings.ToLower(v.Text); word == auto || word == "default" {
			d.expected(v, "a value for "+what).Hint = "for the default, write auto"
			return
		}
		read(d, v, what)
	}
	return f
}

// zero is the reset of a variable that is zero without its key.
func zero[T any](dst *T) func(*decoder) {
	return func(*decoder) { *dst = *new(T) }
}

func autoDuration(dst *time.Duration, least time.Duration) field {
	return duration(dst, least).orAuto(zero(dst))
}
