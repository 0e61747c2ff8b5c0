package config

// This file reads the text of an app's shell script.

import (
	"cmp"
	"path"
	"slices"
	"strings"

	"github.com/regent/regent/internal/lazy"
)

// ProgramsIn returns the words of a command that may name a program or a script.
func ProgramsIn(command []string) []string {
	return convert(callsOf(command), func(c call) string { return c.word })
}

var (
	// aroundWork matches what may follow the work in a script, or wait for it.
	aroundWork = lazy.Compile(`^(if|then|elif|else|fi|while|until|for|do|done|case|esac|[{}\[!:]|main|set|cd|export|` +
		`echo|printf|logger|exit|trap|kill|rm|wait|sleep|tail|journalctl|exec|true)$`)
	// besideWork matches a substitution, the rest of a pipe, a redirection that looks like the end of a command, and a label of "case".
	besideWork = lazy.Compile(`(?m)\$\([^()]*\)|\s\|\s[^;&\n]*|\s&>+\s*\S+|(^\s*|;;\s*|\sin\s+)[\w*|"'-]+\)`)
	loopEnd    = lazy.Compile(`\bdone\b`)
)

// FindEscapeInScript finds the calls that may detach at once, so that no look at the app's processes sees them. A script
// often prepares its work with such a call. So it counts only if it leaves a container running, or if it is the last work.
func FindEscapeInScript(text string) Escape {
	text = withoutHereDocuments(text)
	for _, c := range callsInScript(text) {
		if c.escape() != "" && c.leavesContainer() {
			return c.escape()
		}
	}
	calls := callsInScript(besideWork.ReplaceAllString(text, "$1 "))
	for i, c := range calls {
		if c.escape() == "" || c.staysWithWork() {
			continue
		}
		isWork := func(other call) bool {
			return other.program() != c.program() && !aroundWork.MatchString(other.program())
		}
		isLast := !slices.ContainsFunc(calls[i+1:], isWork)
		if c.endsByItself() { // it may only report or poll. But the command of ssh can detach too
			isLast = !slices.ContainsFunc(calls, isWork) && !loopEnd.MatchString(text)
		}
		isExecuted := i > 0 && calls[i-1].word == "exec" && slices.Contains(calls[i-1].args, c.word)
		if isLast || isExecuted {
			return c.escape()
		}
	}
	return ""
}

var hereDocument = lazy.Compile(`[^<]<<-?\s*['"\\]?([A-Za-z_]\w*)`)

func withoutHereDocuments(script string) string {
	var kept strings.Builder
	end := ""
	for line := range strings.Lines(script) {
		if end != "" {
			if strings.TrimSpace(line) == end {
				end = ""
			}
			continue
		}
		kept.WriteString(line)
		if found := hereDocument.FindStringSubmatch(line); found != nil {
			end = found[1]
		}
	}
	return kept.String()
}

var (
	assignment  = lazy.Compile(`(?:^|[\s;])(\w+)=["']?([\w.@/${}-]+)`)
	variableUse = lazy.Compile(`\$(\w+|\{\w+\})`)
	comment     = lazy.Compile(`(?m)(^|\s)#.*`)
	outputFile  = lazy.Compile(`[^\d&>]>>?\s*["']?([\w.@/${}-]+)["']?(\s*2>&1)?`)
)

// DirsWrittenBy returns the directories of the files to which a script sends some output. A file that also gets the errors is a log.
func DirsWrittenBy(script string) (dirs []string) {
	script = comment.ReplaceAllString(script, "")
	values := map[string]string{}
	expand := func(word string) string {
		return variableUse.ReplaceAllStringFunc(word, func(use string) string { return cmp.Or(values[strings.Trim(use, "${}")], "?") })
	}
	for _, found := range assignment.FindAllStringSubmatch(script, -1) {
		values[found[1]] = expand(found[2])
	}
	for _, found := range outputFile.FindAllStringSubmatch(script, -1) {
		if file := expand(found[1]); found[2] == "" && path.IsAbs(file) {
			dirs = append(dirs, path.Dir(file))
		}
	}
	return dirs
}
