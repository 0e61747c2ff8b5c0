package config

// This file reads the text of an app's shell script.

import (
	"cmp"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
)

// ProgramsIn returns the words of a command that may name a program or a script.
func ProgramsIn(command []string) []string {
	return convert(callsOf(command), func(c call) string { return c.word })
}

// aroundWork matches what may follow the work in a script.
var aroundWork = regexp.MustCompile(`^(fi|done|esac|do|then|else|\}|echo|printf|logger|exit|wait|sleep|tail|exec|true|:|infinity)$`)

// FindEscapeInScript is more careful than FindEscape, because a script often prepares its work with such a program.
// A call counts if it leaves a container running, or if it is the script's last work.
func FindEscapeInScript(text string) Escape {
	calls := callsInScript(withoutHereDocuments(text))
	isWork := func(c call) bool { return !aroundWork.MatchString(c.program()) }
	for i, c := range calls {
		isLast := !slices.ContainsFunc(calls[i+1:], isWork)
		isExecuted := i > 0 && calls[i-1].word == "exec" && len(calls[i-1].args) > 0
		if e := c.escape(); e != "" && (isExecuted || isLast && !c.endsByItself() || c.leavesContainer()) {
			return e
		}
	}
	return ""
}

var hereDocument = regexp.MustCompile(`[^<]<<-?\s*['"\\]?([A-Za-z_]\w*)`)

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
	assignment = regexp.MustCompile(`(?:^|[\s;])(\w+)=["']?([\w.@/${}-]+)`)
	outputFile = regexp.MustCompile(`(?m)^[^#\n]*[^\d&>#\n]>>?\s*["']?([\w.@/${}-]+)["']?(\s*2>)?`)
)

// DirsWrittenBy returns the directories of the files to which a script sends some output. A file that also gets the errors is a log.
func DirsWrittenBy(script string) (dirs []string) {
	values := map[string]string{}
	expand := func(word string) string {
		return os.Expand(word, func(name string) string { return cmp.Or(values[name], "?") })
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
