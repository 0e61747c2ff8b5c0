package config

// This file knows the programs that hand their work to a daemon.

import (
	"cmp"
	"slices"
	"strings"

	"github.com/regent/regent/internal/lazy"
)

// Escape is a program that hands its work to processes that regent can't kill. Empty: there is none.
type Escape string

// Warning quotes nothing of the command but the name of this program.
func (e Escape) Warning() string { return "the command " + e.effect() }

func (e Escape) effect() string {
	return "uses " + string(e) + ", whose work runs outside of regent. A stop or a failover may not end it, so two instances can run"
}

// KeepsGuests reports whether the program is a daemon whose containers or virtual machines outlive it.
func (e Escape) KeepsGuests() bool { return guestKeepers.MatchString(string(e)) }

var guestKeepers = lazy.Compile(`^(dockerd(-rootless\.sh)?|containerd|crio|cri-dockerd|kubelet|k[03]s|rke2|libvirtd|virt(qemu|lxc|xen)d|lxd|incusd)$`)

// EscapeHint says what to do instead, if no key fits the program better.
const EscapeHint = "run the program itself, or use podman run --cgroups=split. A node also has the keys unit and user: see docs/services.md"

const initScript Escape = "/etc/init.d"

// Hint says what to do instead of this program.
func (e Escape) Hint() string {
	if e.KeepsGuests() {
		return "leave that daemon to systemd, and make each guest an app: with the key compose, with podman run --cgroups=split, or with qemu as its command"
	}
	switch e {
	case "docker", "docker-compose", "nerdctl":
		return "describe the containers in a Compose file, and give the app the key compose, as in compose: /srv/web/compose.yaml. Then disable whatever else starts them at boot. See docs/compose.md"
	case "podman", "podman-compose":
		return "use podman run --cgroups=split, or give the app the key unit with the service of a Quadlet. See docs/services.md"
	case "systemctl", "service", "invoke-rc.d", initScript:
		return "give the app the key unit with the service that does the work, as in unit: nginx.service. See docs/services.md"
	case "systemd-run", "run0", "supervisorctl", "pm2":
		return "run the program itself, with the keys command, user and limits. Or write a service for it, and use the key unit"
	case "ssh", "autossh":
		return "run the program itself, and name its machines in the key nodes. For a tunnel, use ssh -N. A job with the key schedule may use ssh"
	}
	return EscapeHint
}

// FindEscape looks for such a program in a command, also behind wrappers and in "sh -c". For a script file, see FindEscapeInScript.
// A call that starts no work, such as "docker logs", does not count. Neither do su and sudo, whose work ends with the app.
func FindEscape(command []string) Escape { return firstEscape(callsOf(command)) }

// FindEscapeInUnit takes the commands of a unit's ExecStart, and those of ExecStartPre and ExecStartPost. The latter often prepare the
// start with such a program. They count only if they leave a container running, or if ExecStart follows their work, as "docker wait" does.
//
// barsStart says that a node does not even start such a unit. The other units may run today, so only "regent apply" refuses them.
func FindEscapeInUnit(main, helpers [][]string) (e Escape, barsStart bool) {
	calls := slices.Concat(convert(main, callsOf)...)
	calls = slices.DeleteFunc(calls, func(c call) bool { return c.escape() == initScript }) // a script that systemd runs stays in the unit
	for i, c := range calls {
		isBehindRare := func(other call) bool {
			return other.isRare() && slices.ContainsFunc(other.args, func(arg string) bool { return strings.Contains(arg, c.word) })
		}
		if found := escapeAt(calls, i); found != "" {
			e = cmp.Or(e, found)
			barsStart = barsStart || !c.isRare() && !slices.ContainsFunc(calls[:i], isBehindRare)
		}
	}
	for _, c := range slices.Concat(convert(helpers, callsOf)...) {
		follows := func(other call) bool { return other.program() == c.program() && other.hasVerb("wait", "logs") }
		switch i := slices.IndexFunc(calls, follows); {
		case e != "" || c.escape() == "" || c.escape() == initScript:
		case i >= 0:
			e, barsStart = c.escape(), !calls[i].isRare()
		case c.leavesContainer():
			e = c.escape()
		}
	}
	return e, barsStart
}

var detached = lazy.Compile(`^(-[itP]*d[itP]*|--detach|--wait)$`)

// detaches stops at the command for the container, which has options of its own. That is the first word that follows the image.
func (c call) detaches() bool {
	verb := slices.IndexFunc(c.args, func(arg string) bool { return arg == "run" || arg == "exec" })
	for i, arg := range c.args {
		if detached.MatchString(arg) {
			return true
		}
		if verb >= 0 && i > verb && !strings.HasPrefix(arg, "-") && !strings.HasPrefix(c.args[i-1], "-") {
			return false
		}
	}
	return false
}

func (c call) managesContainers() bool {
	return slices.Contains([]string{"docker", "docker-compose", "nerdctl", "podman", "podman-compose"}, c.program())
}

// staysWithWork reports whether the call has a process for as long as its work runs. See ClientOf.
func (c call) staysWithWork() bool {
	return c.escape().KeepsGuests() || c.managesContainers() && c.hasVerb("run", "up", "exec", "attach", "watch") && !c.detaches()
}

func (c call) leavesContainer() bool {
	if !c.managesContainers() {
		return false
	}
	return c.hasVerb("start") || c.hasVerb("run", "up") && c.detaches()
}

var rarePrograms = lazy.Compile(`^(` + rareWrappers + `|run0|autossh|invoke-rc\.d|pm2|ctr|lxc|incus|lxc-(attach|execute)|pct|qm|VBoxManage|vboxmanage)$`)

// isRare reports whether a node starts a unit with this call, whatever follows it. Such a unit may run today.
func (c call) isRare() bool {
	switch c.program() {
	case "runuser":
		return scriptOfLogin(c) != ""
	case "podman":
		return c.hasVerb("wait", "logs", "attach", "unpause")
	}
	return rarePrograms.MatchString(c.program())
}

func firstEscape(calls []call) Escape {
	for i := range calls {
		if e := escapeAt(calls, i); e != "" {
			return e
		}
	}
	return ""
}

// escapeAt spares a call that only prepares the work, as in: until docker exec db pg_isready; do sleep 1; done; exec app
func escapeAt(calls []call, i int) Escape {
	c := calls[i]
	isWork := func(later call) bool {
		return later.word == "exec" && len(later.args) > 0 && !slices.Contains([]string{"sleep", "tail", "cat"}, call{word: later.args[0]}.program())
	}
	if c.endsByItself() && slices.ContainsFunc(calls[i+1:], isWork) {
		return ""
	}
	return c.escape()
}

func (c call) endsByItself() bool {
	return c.program() == "ssh" || c.hasVerb("exec") && !c.detaches()
}

// OpensLogin reports whether a command lets logind take its work out of the app's cgroup.
func OpensLogin(command []string) bool {
	return slices.ContainsFunc(callsOf(command), func(c call) bool {
		asksForIt := slices.ContainsFunc(c.args, func(arg string) bool { return slices.Contains([]string{"-i", "-iu", "--login"}, arg) })
		return c.program() == "su" || c.program() == "sudo" && asksForIt
	})
}

func (c call) escape() Escape {
	switch name := c.program(); {
	case name == "snap" && slices.Equal(c.args[:min(len(c.args), 2)], []string{"run", "docker.dockerd"}):
		return "dockerd"
	case strings.HasPrefix(c.word, string(initScript)+"/") && c.hasVerb("start", "restart"):
		return initScript
	case Escape(name).KeepsGuests(), c.handsOver():
		return Escape(name)
	}
	return ""
}

var ownCgroup = lazy.Compile(`--cgroups[= ]split( |$)`)

// handsOver reports whether the call makes a daemon start some work.
func (c call) handsOver() bool {
	switch c.program() {
	case "systemd-run", "run0", "lxc-start", "lxc-attach", "lxc-execute":
		return true
	case "systemctl":
		return c.hasVerb("start", "restart", "reload-or-restart", "isolate") || slices.Contains(c.args, "--now") && c.hasVerb("enable", "reenable")
	case "service", "invoke-rc.d": // the verb follows the name of the service
		i := slices.IndexFunc(c.args, func(arg string) bool { return !strings.HasPrefix(arg, "-") })
		return i >= 0 && i+1 < len(c.args) && (c.args[i+1] == "start" || c.args[i+1] == "restart")
	case "docker", "docker-compose", "nerdctl", "ctr":
		return c.hasVerb("run", "start", "restart", "unpause", "exec", "attach", "up", "watch", "scale", "deploy", "service create")
	case "podman", "podman-compose":
		return c.hasVerb("run", "start", "restart", "unpause", "exec", "attach", "up", "play", "system service") && !ownCgroup.MatchString(strings.Join(c.args, " "))
	case "kubectl":
		return c.hasVerb("run", "exec", "debug")
	case "supervisorctl", "pm2":
		return c.hasVerb("start", "restart", "resurrect") && !slices.Contains(c.args, "--no-daemon")
	case "virsh", "machinectl", "lxc", "incus", "pct", "qm", "VBoxManage", "vboxmanage":
		return c.hasVerb("start", "startvm", "restart", "create", "launch", "resume", "restore", "exec", "shell")
	case "ssh":
		return runsRemotely(c.args, sshValueFlags)
	case "autossh":
		return runsRemotely(c.args, sshValueFlags+"M")
	}
	return false
}

// nouns come before a verb, as in "docker container run".
var nouns = []string{"compose", "container", "pod", "kube", "stack", "task", "tasks", "service", "system"}

// hasVerb reports whether the first argument after the options is one of these verbs. A verb may include its noun.
func (c call) hasVerb(verbs ...string) bool {
	noun, mayBeValue := "", false
	for _, arg := range c.args {
		switch {
		case strings.HasPrefix(arg, "-"), strings.HasPrefix(arg, "$"):
			mayBeValue = strings.HasPrefix(arg, "-") && !strings.Contains(arg, "=")
			continue
		case slices.Contains(verbs, arg), slices.Contains(verbs, noun+" "+arg):
			return true
		case slices.Contains(nouns, arg):
			noun = arg
		case !mayBeValue:
			return false
		}
		mayBeValue = false
	}
	return false
}

// sshValueFlags are the options of ssh that take a value.
const sshValueFlags = "BbcDEeFIiJLlmOoPpQRSWw"

var (
	noSession   = lazy.Compile(`(?i)^SessionType[= ]+none$`)
	redirection = lazy.Compile(`^\d?>+(.*)`) // of the output; the input could be a script
)

// runsRemotely reports whether ssh with these arguments starts a program on the other machine. Without a command, that is a
// shell that reads its input, unless the call is a tunnel.
func runsRemotely(args []string, valueFlags string) bool {
	var flags strings.Builder
	var operands int // the host, and the first word of the command
	for i := 0; i < len(args) && operands < 2; i++ {
		if target := redirection.FindStringSubmatch(args[i]); target != nil {
			if target[1] == "" {
				i++
			}
			continue
		}
		letters, isOption := strings.CutPrefix(args[i], "-")
		if !isOption {
			operands++
			continue
		}
		if j := strings.IndexAny(letters, valueFlags); j >= 0 {
			value := letters[j+1:]
			letters = letters[:j+1]
			if value == "" && i+1 < len(args) {
				i++
				value = args[i]
			}
			if noSession.MatchString(value) {
				return false
			}
		}
		flags.WriteString(letters)
	}
	if strings.ContainsAny(flags.String(), "NWOG") { // each of them opens no session
		return false
	}
	return operands > 1 || operands == 1 && !strings.ContainsAny(flags.String(), "LRDw")
}
