package config

import (
	"fmt"
	"strings"

	"github.com/regent/regent/policy"
)

// doc is the entry of a key in the reference, docs/configuration.md.
type doc struct {
	erlang       string // form in a .config file; "": a pair within the value of the parent key
	value        string // allowed values; this and the following texts are Markdown
	defaultValue string // default
	meaning      string
	entry        string         // name for the keys of the value, if each of them has keys itself
	inner        func() []field // keys of the value, or of each entry
}

// pairIn inserts a pair into the form of its parent.
func pairIn(form, name string) string {
	return strings.Replace(form, "…", "[{"+name+", …}]", 1)
}

// kernelForm returns the form of a key in OTP's section kernel.
func kernelForm(name string) string { return pairIn("{kernel, …}", name) }

func code(v any) string { return fmt.Sprintf("`%v`", v) }

// byRules returns the text of a default that depends on the rules.
func byRules(value func(defaults) any) string {
	return fmt.Sprintf("%s; with `rules: erlang` %s", code(value(defaultsOf(policy.RegentRules))), code(value(defaultsOf(policy.ErlangRules))))
}

// alternatives returns "`a`, `b` or `c`".
func alternatives[T ~string](words []T) string {
	var list []string
	for _, w := range words {
		list = append(list, code(w))
	}
	return joinOr(list)
}

// joinOr returns "a, b or c". There must be at least two words.
func joinOr(words []string) string {
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + " or " + words[last]
}
