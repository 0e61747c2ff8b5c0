package config

// This file finds the programs that a command calls, also behind wrappers and in "sh -c". It reads no script file.

import (
	"path"
	"slices"
	"strings"

	"github.com/regent/regent/internal/lazy"
)

// call is a word of a command that may be a program, with the words that follow it.
type call struct {
	word string
	args []string
}

func (c call) program() string { return path.Base(c.word) }

var (
	// A wrapper runs the command that follows its options.
	wrappers = lazy.Compile(`^((a|ba|da|k|z|fi)?sh|env|exec|command|eval|nohup|(io)?nice|chrt|taskset|time(out)?|setsid|stdbuf|unshare|` +
		`sudo|doas|pkexec|su|runuser|setpriv|prlimit|busybox|tini|dumb-init|catatonit|sshpass|xargs|if|then|elif|else|while|until|do|!|\{|` +
		`flock|chroot|gosu|su-exec|` + rareWrappers + `)$`)
	takesOperand = lazy.Compile(`^(flock|chroot|gosu|su-exec|setuidgid|setlock|sg)$`) // a file or a user comes before the command
	changesUser  = lazy.Compile(`^(sudo|doas|pkexec|su|runuser|sg)$`)
	userFlag     = lazy.Compile(`^(-[A-Za-z]*[ug]|--user|--group)$`)
	scriptFlag   = lazy.Compile(`^(-[a-z]*c[a-z]*|-S|--command)$`)
	noProgram    = lazy.Compile(`^(?:(--?\w[\w-]*|\d?[<>]+)$|$|[-\d<>]|&>|\w+=)`) // an option, a redirection, a number or a variable; the group may take a value
	shellToken   = lazy.Compile(`(?s)#[^\n]*|(?:"(?:\\.|[^"\\])*"|'[^']*'|\\.|[<>]&|[^\s;&|()"'\x60])+|[;&|()\x60\n]`)
	quoting      = lazy.Compile(`(?s)'([^']*)'|"((?:\\.|[^"\\])*)"|\\\n|\\(.)`)
	substitution = lazy.Compile(`\$\([^()]*\)`)
)

const rareWrappers = `sg|chpst|setuidgid|setlock|chronic|numactl|systemd-cat|systemd-inhibit|watch`

// callsOf returns the wrappers of a command, and the program behind them. Nobody knows all options of all wrappers, so the
// result also has the words that are either a program or the value of an option.
func callsOf(command []string) (calls []call) {
	var wrapper string
	var script, value, operand bool // what the next word may be: a script, the value of an option, or the operand of a wrapper
	for i, word := range command[:min(len(command), wordsCheckedMax)] {
		c := call{word, command[i+1:]}
		if script && strings.ContainsAny(word, " \t\n;&|`(") { // a single word is a call like any other
			return append(calls, callsInScript(word)...)
		}
		script = scriptFlag.MatchString(word) || script && strings.HasPrefix(word, "-")
		if other := noProgram.FindStringSubmatch(word); other != nil {
			if wrapper == "command" && strings.EqualFold(word, "-v") { // it only looks the program up
				return calls
			}
			value = other[1] != ""
			continue
		}
		if changesUser.MatchString(wrapper) && userFlag.MatchString(command[i-1]) { // a user may have the name of a program
			value = false
			continue
		}
		calls = append(calls, c)
		switch name := c.program(); {
		case scriptOfLogin(c) != "":
			return append(calls, callsInScript(scriptOfLogin(c))...)
		case wrappers.MatchString(name):
			wrapper, value, operand = name, false, takesOperand.MatchString(name)
		case value:
			value = false
		case operand:
			operand = false
		default:
			return calls
		}
	}
	return calls
}

// scriptOfLogin returns the script of "su" or "runuser", whose options may follow the user. It is empty for other programs.
func scriptOfLogin(c call) string {
	if c.program() != "su" && c.program() != "runuser" {
		return ""
	}
	for i, arg := range c.args {
		switch script, isLong := strings.CutPrefix(arg, "--command="); {
		case isLong:
			return script
		case arg == "--", arg == "-u", arg == "--user": // a command follows, whose -c means something else
			return ""
		case scriptFlag.MatchString(arg) && i+1 < len(c.args):
			return c.args[i+1]
		}
	}
	return ""
}

func callsInScript(script string) (calls []call) {
	var command []string
	for _, token := range append(shellToken.FindAllString(script, -1), ";") {
		if strings.ContainsAny(token[:1], "#;&|()`\n") {
			calls = append(calls, callsOf(command)...)
			command = nil
			continue
		}
		calls = append(calls, startsInQuotes(token)...)
		command = append(command, quoting.ReplaceAllString(token, "$1$2$3"))
	}
	return calls
}

// startsInQuotes finds a start as in id="$(docker run -d x)". Other calls in such a word only fetch a value.
func startsInQuotes(word string) (calls []call) {
	if strings.Contains(word, "'") {
		return nil
	}
	for _, inner := range substitution.FindAllString(word, -1) {
		calls = append(calls, callsInScript(inner)...)
	}
	return slices.DeleteFunc(calls, func(c call) bool { return !c.hasVerb("run", "start") })
}
