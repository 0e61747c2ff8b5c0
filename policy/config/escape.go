package config

import (
	"cmp"
	"path"
	"regexp"
	"strings"
)

// Escape is a program that hands its work to processes that regent can't kill. Empty: there is none.
type Escape string

// Warning quotes nothing of the command but the name of this program.
func (e Escape) Warning() string {
	return "the command uses " + string(e) + ", whose work runs outside of regent. A stop or a failover may not end it, so two instances can run"
}

// KeepsGuests reports whether the program is a daemon whose containers or virtual machines outlive it.
func (e Escape) KeepsGuests() bool { return guestKeepers.MatchString(string(e)) }

var guestKeepers = regexp.MustCompile(`^(dockerd(-rootless\.sh)?|containerd|crio|cri-dockerd|kubelet|k[03]s|rke2|libvirtd|virt(qemu|lxc|xen)d|lxd|incusd)$`)

// EscapeHint says what to do instead.
const EscapeHint = "run the program itself, or use podman run --cgroups=split. A node also has the keys unit and user: see docs/services.md"

// Hint says what to do instead of this program.
func (e Escape) Hint() string {
	if strings.Contains(string(e), "docker") {
		return "for Docker, a node has the key compose: see docs/compose.md. Otherwise " + EscapeHint
	}
	return EscapeHint
}

var (
	escapes  = regexp.MustCompile(`^(systemctl|systemd-run|service|supervisorctl|(docker|podman)(-compose)?|nerdctl|virsh|machinectl|lxc-start|kubectl|ssh|sudo|doas|su|pkexec)$`)
	harmless = regexp.MustCompile(`^(systemctl( -\S+)* (is-active|is-enabled|status|show)|ssh( \S+)* -[fnqT]*N\S*|command -v|podman .*--cgroups[= ]split)( |$)`)
	podmanDo = regexp.MustCompile(` (run|start|restart|exec|play|up|system service)( |$)`)
	// A wrapper runs the command that follows its options. The first group needs a file or a user before that command.
	wrappers = regexp.MustCompile(`^((flock|chroot|gosu|su-exec)|(a|ba|da|k|z|fi)?sh|env|exec|command|eval|nohup|(io)?nice|chrt|taskset|time(out)?|setsid|` +
		`stdbuf|unshare|runuser|setpriv|prlimit|busybox|tini|dumb-init|catatonit|sshpass|xargs|if|then|elif|else|while|until|do|!|\{)$`)
	scriptFlag = regexp.MustCompile(`^(-[a-z]*c[a-z]*|-S|--command)$`)
	noProgram  = regexp.MustCompile(`^(?:(--?\w[\w-]*|\d?[<>]+)$|$|[-\d<>]|\w+=)`) // an option, a redirection, a number or a variable; the group may take a value
	shellToken = regexp.MustCompile(`(?s)#[^\n]*|(?:"(?:\\.|[^"\\])*"|'[^']*'|\\.|[<>]&|[^\s;&|()"'\x60])+|[;&|()\x60\n]`)
	quoting    = regexp.MustCompile(`(?s)'([^']*)'|"((?:\\.|[^"\\])*)"|\\\n|\\(.)`)
)

// FindEscape looks for such a program in a command, also behind wrappers and in "sh -c". It reads no script file.
func FindEscape(command []string) Escape {
	var script, value, operand bool // what the next word may be: a script, the value of an option, or the operand of a wrapper
	for i, word := range command {
		name := path.Base(word)
		line := name + " " + strings.Join(command[i+1:], " ")
		if script && escapeInScript(word) != "" {
			return escapeInScript(word)
		}
		script = scriptFlag.MatchString(word) || script && strings.HasPrefix(word, "-")
		switch other, wrapper := noProgram.FindStringSubmatch(word), wrappers.FindStringSubmatch(name); {
		case other != nil:
			value = other[1] != ""
		case harmless.MatchString(line), name == "podman" && !podmanDo.MatchString(line):
			return ""
		case strings.HasPrefix(line, "snap run docker.dockerd"):
			return "dockerd"
		case strings.HasPrefix(word, "/etc/init.d/"):
			return "/etc/init.d"
		case escapes.MatchString(name), Escape(name).KeepsGuests():
			return Escape(name)
		case wrapper != nil:
			value, operand = false, wrapper[2] != ""
		case value || operand:
			value, operand = false, value && operand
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
		} else {
			command = append(command, quoting.ReplaceAllString(token, "$1$2$3"))
		}
	}
	return found
}
