package config

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Escape is a program that hands its work to processes that regent can't kill. Empty: there is none.
type Escape string

// Warning and Hint quote nothing of the command but the name of this program.
func (e Escape) Warning() string {
	return fmt.Sprintf("the command uses %s, whose work runs outside of regent. A stop or a failover may not end it, so two copies can run", e)
}

// Hint says what to do instead.
func (e Escape) Hint() string { return cmp.Or(escapeHints[e], useProgram) }

const (
	useProgram = "run the program itself, in the foreground"
	useUnit    = useProgram + ", or let a node run its systemd unit with the key unit"
	useSplit   = "use podman run --cgroups=split: see docs/recipes.md"
	useUser    = useProgram + ". A node that runs as root can change the user with the key user"
)

var escapeHints = map[Escape]string{
	"systemctl": useUnit, "systemd-run": useUnit, "service": useUnit, "supervisorctl": useProgram, "ssh": "run regent on the other machine instead",
	"docker": useSplit, "docker-compose": useSplit, "podman": useSplit, "podman-compose": useSplit, "nerdctl": useSplit, "kubectl": useProgram,
	"sudo": useUser, "doas": useUser, "su": useUser, "pkexec": useUser,
}

var (
	shells = regexp.MustCompile(`^(a|ba|da|k|z|fi)?sh$`)
	// A wrapper runs the command that follows its options. The shell's keywords act in the same way.
	wrappers = strings.Fields("env exec command eval nohup nice ionice chrt taskset timeout time setsid stdbuf flock chroot unshare runuser setpriv " +
		"prlimit busybox tini dumb-init catatonit gosu su-exec sshpass xargs if then elif else while until do ! {")
	scriptFlag = regexp.MustCompile(`^(-[a-z]*c[a-z]*|-S|--command)$`)
	noProgram  = regexp.MustCompile(`^([-\d<>]|\w+=)`) // an option, a number, a redirection or a variable
	takesValue = regexp.MustCompile(`^(--?\w[\w-]*|\d?[<>]+)$`)
	shellToken = regexp.MustCompile(`(?s)#[^\n]*|(?:"(?:\\.|[^"\\])*"|'[^']*'|\\.|[<>]&|[^\s;&|()"'\x60])+|[;&|()\x60\n]`)
	unquote    = strings.NewReplacer("\\\n", "", `"`, "", `'`, "", `\`, "")
)

// FindEscape looks for such a program in a command, also behind wrappers and in "sh -c". It reads no script file.
func FindEscape(command []string) Escape {
	var value, operand bool // the next word may be the value of an option; a wrapper still lacks its file or user
	for i, word := range command {
		name, rest := path.Base(word), command[i+1:]
		has := func(words ...string) bool {
			return slices.ContainsFunc(rest, func(w string) bool { return slices.Contains(words, w) })
		}
		switch {
		case word == "":
		case scriptFlag.MatchString(word):
			if script := slices.IndexFunc(rest, func(w string) bool { return !strings.HasPrefix(w, "-") }); script >= 0 {
				if found := escapeInScript(rest[script]); found != "" {
					return found
				}
			}
			value = true
		case noProgram.MatchString(word):
			value = takesValue.MatchString(word)
		case name == "systemctl" && has("is-active", "is-enabled", "status", "show"), name == "ssh" && has("-N"), name == "command" && has("-v"):
			return ""
		case name == "podman" && (!has("run", "start", "restart", "exec", "play", "up") || has("--cgroups=split") || has("--cgroups") && has("split")):
			return ""
		case escapeHints[Escape(name)] != "":
			return Escape(name)
		case shells.MatchString(name) || slices.Contains(wrappers, name):
			value, operand = false, slices.Contains([]string{"flock", "chroot", "gosu", "su-exec"}, name)
		case value:
			value = false
		case operand:
			operand = false
		default:
			return ""
		}
	}
	return ""
}

func escapeInScript(script string) (found Escape) {
	var command []string
	for _, token := range append(shellToken.FindAllString(script, -1), ";") {
		if strings.ContainsAny(token[:1], "#;&|()`\n") {
			found, command = cmp.Or(found, FindEscape(command)), nil
		} else if inner := token[1:max(len(token)-1, 1)]; token == `'`+inner+`'` || token == `"`+inner+`"` {
			command = append(command, inner) // it may be a script with quotes of its own
		} else {
			command = append(command, unquote.Replace(token))
		}
	}
	return found
}

func (d *decoder) warnAboutEscapes(c *Config) {
	for _, a := range c.Apps {
		if e := FindEscape(a.Command); e != "" {
			d.warnf(d.entryAt[entryID{"apps", string(a.Name)}], "app %s: %s", a.Name, e.Warning()).Hint = e.Hint()
		}
	}
}
