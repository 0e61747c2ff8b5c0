package tree

// This file finds text that people take for a space, a quote or a comment, and YAML does not.

import (
	"encoding/json"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"

	"github.com/regent/regent/internal/lazy"
)

var (
	noBreakSpace = lazy.Compile(`(?m)^[^#\n]*?(\x{a0})`)
	slashes      = lazy.Compile(`(?s)^(?:\s*|\s*\{.*?\s)(// )`)

	// lookalike also matches quoted text, real comments and URLs, so that its group is outside of them.
	// It matches what is never closed too, because a search that fails again and again would take quadratic time.
	lookalike = lazy.Compile(`"(?:[^"\\\n]|\\.)*"?|'[^'\n]*'?|#.*|\w://|(//.*|\B/\*(?s:.*?)(?:\*/|$)|[^\P{Zs} ]|\p{Cf})`)
)

func lookalikeAt(file, text string, i int) Error {
	e := Error{Position: Position{file, 1, 1}.after(text[:i])}
	switch r, _ := utf8.DecodeRuneInString(text[i:]); r {
	case '/':
		e.Message = text[i:i+2] + " begins no comment here; use #"
	case '\u00a0':
		e.Message = "this is a no-break space, which counts as a letter; type an ordinary space"
	default:
		e.Message = fmt.Sprintf("this is the invisible character %U, which counts as a letter; remove it, or type an ordinary space", r)
	}
	return e
}

// withoutLookalikes returns the text as its author sees it, and the index of the first change, or -1.
func withoutLookalikes(text string, comments bool) (_ string, first int) {
	var b strings.Builder
	done, first := 0, -1
	for _, m := range lookalike.FindAllStringSubmatchIndex(text, maxValues) {
		if m[2] < 0 || text[m[2]] == '/' && !comments {
			continue
		}
		if found := text[m[2]:m[3]]; strings.HasPrefix(found, "/*") && !strings.HasSuffix(found, "*/") {
			break
		}
		if first < 0 {
			first = m[2]
		}
		b.WriteString(text[done:m[2]])
		if r, _ := utf8.DecodeRuneInString(text[m[2]:]); !unicode.Is(unicode.Cf, r) {
			b.WriteByte(' ')
		}
		done = m[3]
	}
	return b.String() + text[done:], first
}

// lookalikeWarnings is for a file that may be valid. There, //host/share can be a path, unless the rest is JSON.
func lookalikeWarnings(file, text string) (all []Error) {
	if m := noBreakSpace.FindStringSubmatchIndex(text); m != nil {
		all = append(all, lookalikeAt(file, text, m[2]))
	} else if strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf }) {
		if _, i := withoutLookalikes(text, false); i >= 0 {
			all = append(all, lookalikeAt(file, text, i))
		}
	}
	if m := slashes.FindStringSubmatchIndex(text); m != nil {
		return append(all, lookalikeAt(file, text, m[2]))
	}
	if strings.Contains(text, "//") || strings.Contains(text, "/*") {
		if clean, i := withoutLookalikes(text, true); i >= 0 && text[i] == '/' && json.Valid([]byte(clean)) {
			all = append(all, lookalikeAt(file, text, i))
		}
	}
	return all
}

// blameLookalike returns the cause of a syntax error if the file has no error without its lookalikes. Otherwise it returns nil.
func blameLookalike(file string, src []byte) *Error {
	text := string(PlainText(src))
	for _, comments := range []bool{false, true} {
		if clean, i := withoutLookalikes(text, comments); i >= 0 {
			if _, _, err := readYAML(file, []byte(clean)); err == nil {
				return new(lookalikeAt(file, text, i))
			}
		}
	}
	return nil
}

// warnOfCurlyQuote names the first scalar that a word processor has quoted.
func (s *yamlSource) warnOfCurlyQuote(n *yaml.Node) {
	r, _ := utf8.DecodeRuneInString(n.Value)
	if s.hasCurlyQuote || !isPlain(n) || !strings.ContainsRune("“”„‘’‚", r) {
		return
	}
	s.hasCurlyQuote = true
	s.warnings = append(s.warnings, Error{s.at(n), fmt.Sprintf(`the curly quote %c counts as a letter; type a straight one: " or '`, r)})
}
