package announce

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/regent/regent/internal/lazy"
)

const (
	hidden    = "(hidden)"
	secretMin = 6 // bytes; a shorter word is more likely a part of the message
)

var (
	// wordOfArgument also takes URLs, headers and JSON apart.
	wordOfArgument = lazy.Compile(`[^\s=:@?&/,;"'{}]+`)
	// A script for a shell is mostly code and messages. Its secrets are the values of variables, headers and logins,
	// and long words with letters and digits.
	valueInScript = lazy.Compile(`(?i)(?:=|bearer |basic |(?:token|key|secret|password)"?: ?|://[^/\s:]*:|(?:-u|--user) [^\s:]*:|--?(?:token|key|secret|password) )["']?([^\s"'&@;]+)`)
	keyInScript   = lazy.Compile(`[\w+-]*([A-Za-z][\w+-]{6,}\d|\d[\w+-]{6,}[A-Za-z])[\w+-]*`)
	hostOfURL     = lazy.Compile(`://(?:[^/\s]*@)?([^/\s:?"']+)`)
	scriptFlag    = lazy.Compile(`^-[a-z]*c$`)
)

// Secrets hides what may be secret in a command and its variables. A failing program often quotes its arguments,
// and operators may read its last line, but not the configuration.
func Secrets(command []string, env map[string]string) *strings.Replacer {
	var words []string
	for i := 1; i < len(command); i++ {
		isScript := strings.HasSuffix(command[0], "sh") && scriptFlag.MatchString(command[i-1])
		if !isScript {
			words = append(words, wordsOf(command[i])...)
			continue
		}
		for _, found := range valueInScript.FindAllStringSubmatch(command[i], -1) {
			words = append(words, found[1])
		}
		words = append(words, keyInScript.FindAllString(command[i], -1)...)
	}
	for _, name := range slices.Sorted(maps.Keys(env)) {
		words = append(words, wordsOf(env[name])...)
	}
	// At each place, the replacer takes the first word that matches.
	slices.SortFunc(words, func(a, b string) int { return cmp.Or(len(b)-len(a), cmp.Compare(a, b)) })
	hosts := map[string]bool{} // an error is of little use without them
	for _, found := range hostOfURL.FindAllStringSubmatch(strings.Join(command, " "), -1) {
		hosts[found[1]] = true
	}
	var pairs []string
	for _, word := range words {
		if len(word) >= secretMin && !hosts[word] {
			pairs = append(pairs, word, hidden)
		}
	}
	return strings.NewReplacer(pairs...)
}

// wordsOf includes the whole text, because a password may have any character.
func wordsOf(text string) []string {
	if strings.HasPrefix(text, "--") {
		_, text, _ = strings.Cut(text, "=") // the name of a flag is no secret
	} else if len(text) > 2 && text[0] == '-' {
		text = text[2:]
	}
	return append(wordOfArgument.FindAllString(text, -1), text)
}
