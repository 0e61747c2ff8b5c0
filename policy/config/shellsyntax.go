package config

// This file finds the syntax of a shell in a command, which runs without one.

import (
	"path"
	"slices"
	"strings"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy/config/tree"
)

var (
	variable = lazy.Compile(`\$\{[A-Za-z_]|\$\(\w|(^|[^\w$\\])\$[A-Za-z_]|[^$\\]\$[A-Z_]{2}|^(--?[\w-]+=)?~/|^\x60.+\x60$`)
	// Hashes of passwords have a $, and so have the subjects of NATS and the topics of MQTT.
	noVariable = lazy.Compile(`\$(\d\w?|apr1|argon2\w*|y)\$|^\$(SYS|JS|KV|SRV|share)[./]`)
	operator   = lazy.Compile(`^(\|\|?|\|&|&&?|;|<|[12&]?>>?)$|^([12&]?>>?|<) ?(/|&[12]$)|^[12&]?>>?[\w.]+\.(log|txt|out)$| && `)
	// A shell does these itself. Docker's health checks begin with CMD.
	noExecutable = lazy.Compile(`^(cd|export|source|\.|exec|ulimit|umask|CMD|CMD-SHELL|[A-Za-z_]\w*=.*)$`)

	takesScript = lazy.Compile(`^((a|ba|da|k|z|fi|c|tc|mk)?sh|su|runuser|flock|script|sg|env|pwsh|powershell|cmd|python|perl|ruby|php|node|lua|erl|psql|mysql|mariadb)[\d.]*(\.exe)?$`)
	scriptComes = lazy.Compile(`^(-[a-zA-Z]*[ceErS]|-[a-z]*c[a-z]*|--?(?i:command|eval|execute)|/[cC])$`)
	ownDollars  = lazy.Compile(`^([gmn]?awk|sed|jq|yq|[ef]?grep|envsubst|socat|nginx)$`) // their arguments are in a language that has $
	ownShell    = lazy.Compile(`^(ssh|watch|parallel|sudo|tmux|screen|cmd|cmd\.exe)$`)   // they hand their arguments to a shell
	ownSigns    = lazy.Compile(`^(find|test|\[|expr|nats|tr|cut)$`)                      // for them, a word such as ; or > is an argument
	takesFiles  = lazy.Compile(`^(rm|cp|mv|ln|chown|chmod|cat|ls|touch)$`)
	takesSign   = lazy.Compile(`^(-[dFt]|--?[\w-]*(delim|sep|subject)\w*)$`)
)

// warnAboutShellSyntax warns about the first word that only a shell would understand. It quotes no argument, which may be a secret.
func (d *decoder) warnAboutShellSyntax(args []string, items []tree.Value) {
	const useShell = `write ["/bin/sh", "-c", "..."] to get a shell`
	if noExecutable.MatchString(args[0]) {
		d.warnf(items[0].At, "the command does not begin with a program").Hint = "begin with the program, and use the keys env and dir. Or " + useShell
		return
	}
	var earlier []string // the names of the programs so far, because one may run the next
	follows := func(programs *lazy.Regexp) bool { return slices.ContainsFunc(earlier, programs.MatchString) }
	isScript := false
	for i, word := range args[:min(len(args), wordsCheckedMax)] {
		switch at := items[i].At; {
		case i == 0:
		case follows(ownShell):
			return
		case scriptComes.MatchString(word) && follows(takesScript):
			isScript = true
		case isScript:
			isScript = strings.HasPrefix(word, "-") // further options may come before the script
		case args[i-1] == "-c" && strings.Contains(word, " "): // the script of a shell with another name
		case variable.MatchString(word) && !noVariable.MatchString(word) && !follows(ownDollars):
			d.warnf(at, "there is no shell: ${NAME}, $NAME and ~ stay as they are").Hint = "write the value in full, or " + useShell
			return
		case operator.MatchString(word) && !isSign(word, args[i-1], follows(ownSigns) || follows(ownDollars) && strings.Contains(word, " ")):
			d.warnf(at, "there is no shell: the program gets |, &&, ; and > as arguments").Hint = useShell
			return
		case path.IsAbs(word) && strings.Contains(word, "*") && takesFiles.MatchString(earlier[0]):
			d.warnf(at, "there is no shell: * stays as it is").Hint = useShell
			return
		}
		earlier = append(earlier, path.Base(word))
	}
}

// wordsCheckedMax bounds the time for a huge command.
const wordsCheckedMax = 100

// isSign reports whether the program probably wants an operator as its argument.
func isSign(word, before string, programHasSigns bool) bool {
	joinsCommands := word == "&&" || word == "||" || word == "|"
	return len(word) == 1 && takesSign.MatchString(before) || programHasSigns && !joinsCommands
}
