package appdata

// This file says whether the owners of an app's files keep their names or their numbers in a copy.
//
// A service looks its user up by name, and that user may have another number on each machine. A container brings its own
// users, whose numbers may belong to unrelated users of the machine.

import (
	"path"
	"slices"
	"strings"

	"github.com/regent/regent/internal/lazy"
)

// Launch is how a command or a unit starts an app.
type Launch struct {
	User     string     // a name or a number; empty for root
	Commands [][]string // the words of each command
	Scripts  []string   // the text of the shell scripts that the commands name
}

var (
	userNumber = lazy.Compile(`^[1-9]\d*$`)
	comment    = lazy.Compile(`(?m)(^|[ \t])#.*`)
	separator  = lazy.Compile("[;&|()`\n]")
	inShell    = lazy.Compile(`^\S*sh -[a-z]*c `)
	unquote    = strings.NewReplacer("\\\n", " ", `"`, "", `'`, "")

	// These run a program that is among their later words.
	wrapper = lazy.Compile(`^((a|ba|da|k|z)?sh|env|exec|nohup|(io)?nice|chrt|taskset|timeout|setsid|stdbuf|flock|prlimit|tini|dumb-init|` +
		`sudo|su|runuser|setpriv|gosu|su-exec|chroot|if|then|elif|else|while|until|do|!|\{)$`)

	// The group is the user to whom a wrapper changes.
	changesUser = lazy.Compile(`(?:^|[ /])(?:setpriv .*?--reuid[= ]|chroot .*?--userspec[= ]|(?:gosu|su-exec) |` +
		`(?:sudo|runuser) (?:-\S+ )*?(?:-u ?|--user[= ])#?|(?:su|runuser) (?:-s \S+ |-\S* )*)([^\s:-][^\s:]*)`)

	startsContainer = lazy.Compile(`^(?i)\$?\{?((podman|docker|nerdctl|runc|crun)\}?(-compose)?( \S+)* (run|start|up|play)|systemd-nspawn)( |$)`)
	entersContainer = lazy.Compile(`^\S+ (compose |container )?exec `)
)

// IsRoot reports whether the commands start as root.
func (l Launch) IsRoot() bool { return isRoot(l.User) }

func isRoot(user string) bool { return user == "" || user == "root" || user == "0" }

// KeepsNumbers reports whether the app knows its users by number: it runs in a container, or its user is given as a number.
// Rootless podman does not count. Its files belong to the user who runs it, and to numbers that have no names.
func (l Launch) KeepsNumbers() bool {
	if userNumber.MatchString(l.User) {
		return true
	}
	texts := slices.Clone(l.Scripts)
	for _, command := range l.Commands {
		texts = append(texts, inShell.ReplaceAllString(strings.Join(command, " "), ""))
	}
	keeps := false
	for _, text := range texts {
		for _, words := range simpleCommands(text) {
			if numbers, tells := l.usesNumbers(words); tells {
				keeps = numbers // the last one counts, because a script prepares first, and then starts the app
			}
		}
	}
	return keeps
}

// simpleCommands splits the text of a shell. No result is empty.
func simpleCommands(text string) (all [][]string) {
	text = unquote.Replace(comment.ReplaceAllString(text, ""))
	for _, command := range separator.Split(text, -1) {
		words := strings.Fields(command)
		for len(words) > 0 && strings.Contains(words[0], "=") { // a variable
			words = words[1:]
		}
		if len(words) > 0 {
			all = append(all, words)
		}
	}
	return all
}

// usesNumbers judges one simple command. It tells nothing unless it starts a container or changes the user.
func (l Launch) usesNumbers(words []string) (numbers, tells bool) {
	user := l.User
	programs := words[:1]
	if wrapper.MatchString(path.Base(words[0])) {
		programs = words
		if change := changesUser.FindStringSubmatch(strings.Join(words, " ")); change != nil {
			user = change[1]
		}
	}
	for i, program := range programs {
		call := path.Base(program) + " " + strings.Join(words[i+1:], " ")
		starts := startsContainer.MatchString(call) && !entersContainer.MatchString(call)
		if starts && (isRoot(user) || strings.HasPrefix(call, "docker")) { // Docker's daemon is root
			return true, true
		}
	}
	return userNumber.MatchString(user), user != l.User && !isRoot(user)
}

// Files returns the words of the commands that may name a script that starts the app.
func (l Launch) Files() (files []string) {
	for _, command := range l.Commands {
		for _, words := range simpleCommands(strings.Join(command, " ")) {
			if !wrapper.MatchString(path.Base(words[0])) {
				words = words[:1] // its arguments may name a hook
			}
			for _, word := range words {
				if strings.Contains(word, "/") || strings.HasSuffix(word, ".sh") {
					files = append(files, word)
				}
			}
		}
	}
	return files
}

var shebang = lazy.Compile(`^#!.*\b(a|ba|da|k|z)?sh\b`)

// IsShellScript reports whether a file with this name and text is one.
func IsShellScript(name, text string) bool {
	return strings.HasSuffix(name, ".sh") || shebang.MatchString(text)
}
