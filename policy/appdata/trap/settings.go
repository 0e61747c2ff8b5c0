package trap

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/regent/regent/internal/lazy"
)

// Settings are the lines of an app's files, and then its variables and its command lines. A later line wins.
// The services differ in their syntax, but all write a key before its value.
type Settings []string

// Lines returns the lines of a file without its comments.
func Lines(text string) (s Settings) {
	for line := range strings.Lines(text) {
		line, _, _ = strings.Cut(line, " #")
		line = strings.TrimSpace(line)
		if line != "" && line[0] != '#' {
			s = append(s, line)
		}
	}
	return s
}

var include = lazy.Compile(`^!?include(?:_try|(_?dir))?[\s=]+["']?([^\s"']+)`)

// Included returns the pattern of the files that a line of a file includes, or "".
func Included(file, line string) string {
	found := include.FindStringSubmatch(line)
	if found == nil {
		return ""
	}
	isDir, pattern := found[1] != "", found[2]
	if !path.IsAbs(pattern) {
		pattern = path.Join(path.Dir(file), pattern)
	}
	if isDir {
		return path.Join(pattern, "*.c*nf") // .conf or .cnf
	}
	return pattern
}

// value returns the last value of a key, also in the forms --key, -c key and RABBITMQ_KEY, and as an item of a list in YAML.
// It is empty if there is none.
func (s Settings) value(key string) string {
	pattern := regexp.MustCompile(`(?:^|^export |^- ["']?|\s--|\s-c |-c["']?, *["']?|RABBITMQ_)` + key + `[\s=:]+(""|''|["']?[^\s"']+)`)
	for _, line := range slices.Backward(s) {
		if found := pattern.FindStringSubmatch(line); found != nil {
			if text := strings.Trim(found[1], `"'`); text != "" {
				return text
			}
			return emptyValue
		}
	}
	return ""
}

// emptyValue is the value of a key that is set to nothing.
const emptyValue = `""`

// word returns a value such as on, without the rest of a list in YAML.
func (s Settings) word(key string) string {
	return strings.ToLower(strings.TrimRight(s.value(key), ",]"))
}

func (s Settings) isSet(key string) bool {
	value := s.value(key)
	return value != "" && value != emptyValue
}

// CommandLine returns a command as a line of the settings.
func CommandLine(args []string) string {
	words := make([]string, len(args))
	for i, arg := range args {
		words[i] = cmp.Or(arg, emptyValue)
	}
	return strings.Join(words, " ")
}

func (s Settings) matches(pattern string) bool {
	return slices.ContainsFunc(s, regexp.MustCompile(pattern).MatchString)
}
