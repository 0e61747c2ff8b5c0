package config

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy/config/tree"
)

// ToJSON converts the result of Config.YAML or SpecsYAML.
func ToJSON(yaml string) (json.RawMessage, error) {
	v, err := tree.ParseYAML("configuration", []byte(yaml))
	if err != nil {
		return nil, err
	}
	return json.RawMessage(v.JSON()), nil
}

// document turns a printed block into a file's text: it moves the leading line break to the end.
func document(block string) string { return (block + "\n")[1:] }

func printKeys(keys []key) string {
	return lines(keys, func(k key) string {
		if value := k.print(); value != "" {
			return line(k.name, value)
		}
		return ""
	})
}

func printMap[K ~string, V any](m map[K]V, format func(V) string) string {
	return lines(sortedKeys(m), func(name K) string { return line(string(name), format(m[name])) })
}

// line returns a line break, a key and its value. See field.print for the forms of value.
func line(name, value string) string {
	if comment, ok := strings.CutPrefix(value, "# "); ok {
		return "\n# " + name + ": " + comment
	}
	if value == "" || value[0] == '\n' {
		return "\n" + quote(name) + ":" + strings.ReplaceAll(value, "\n", "\n  ")
	}
	return "\n" + quote(name) + ": " + value
}

func lines[T any](list []T, format func(T) string) string {
	return strings.Join(convert(list, format), "")
}

func join[T any](list []T, format func(T) string) string {
	return strings.Join(convert(list, format), ", ")
}

func convert[T, U any](list []T, f func(T) U) []U {
	var out []U
	for _, x := range list {
		out = append(out, f(x))
	}
	return out
}

var (
	plainString = lazy.Compile(`^[A-Za-z/][\w@./-]*$`)
	yamlWords   = []string{"true", "false", "null", "yes", "no", "on", "off", "y", "n", "infinity"}
)

// quote puts s in quotes, unless every YAML reader would parse it as a string anyway.
func quote[T ~string](s T) string {
	if plainString.MatchString(string(s)) && !slices.Contains(yamlWords, strings.ToLower(string(s))) {
		return string(s)
	}
	return tree.Value{Kind: tree.String, Text: string(s)}.JSON()
}

func quoteIfSet[T ~string](s T) string {
	if s == "" {
		return ""
	}
	return quote(s)
}

func quoteList[T ~string](list []T) string { return "[" + join(list, quote) + "]" }

func quoteListIfSet[T ~string](list []T) string {
	if len(list) == 0 {
		return ""
	}
	return quoteList(list)
}

func plain[T ~string](s T) string { return string(s) }
func code[T ~string](s T) string  { return "`" + string(s) + "`" }

// words returns a function that prints a boolean as one of two words.
func words(yes, no string) func(bool) string {
	return func(b bool) string {
		if b {
			return yes
		}
		return no
	}
}
