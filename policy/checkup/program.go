package checkup

import (
	"cmp"
	"fmt"
	"path"
	"strings"
	"unicode"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/trouble"
)

// Program is a program of an app that can't start, or another thing that the app lacks.
type Program struct {
	App   policy.App `json:"app"`
	Key   string     `json:"key"` // the key in the app's configuration, such as command or floating_ip
	Name  string     `json:"name"`
	Fault Fault      `json:"fault"`
	Why   string     `json:"why,omitempty"` // for BadUnit, Unusable and NotPermitted: the cause and the way out
}

// Fault says why a program can't start.
type Fault string

// The faults. A newer node may send others.
const (
	Missing       Fault = "missing"
	NotExecutable Fault = "not_executable"
	NoInterpreter Fault = "no_interpreter"
	NoDirectory   Fault = "no_directory"
	NoUser        Fault = "no_user"
	Unguarded     Fault = "unguarded" // the disk can be mounted, but has neither mmp nor a watchdog
	Escapes       Fault = "escapes"   // the program can start, but regent can't stop its work
	BadUnit       Fault = "bad_unit"
	Unusable      Fault = "unusable"      // something else that the app needs, such as an address
	NotPermitted  Fault = "not_permitted" // like Unusable, but the examining process only lacks a right
)

// ProgramName returns the part of a command that may leave its machine. People sometimes write a whole
// shell line as the first item, so the name ends at the first space or "=".
func ProgramName(command []string) string {
	if len(command) == 0 {
		return ""
	}
	if i := strings.IndexFunc(command[0], func(r rune) bool { return r == '=' || unicode.IsSpace(r) }); i >= 0 {
		return command[0][:i] + "…"
	}
	return command[0]
}

// Trouble says what is wrong, and what to do on the machine. host names it, as in "machine a".
func (p Program) Trouble(host string) trouble.Trouble {
	found := func(kind trouble.Kind, advice, format string, args ...any) trouble.Trouble {
		return trouble.Trouble{Kind: kind, App: p.App, Text: fmt.Sprintf(format, args...), Advice: advice}
	}
	what, file := fmt.Sprintf("app %s, %s: %s", p.App, p.Key, p.Name), trouble.ShellWord(p.Name)
	orFix := fmt.Sprintf("or correct apps.%s.%s and run: regent apply FILE", p.App, p.Key)
	switch p.Fault {
	case Missing:
		if path.Base(p.Name) == p.Name {
			return found(trouble.CannotStart, "install the program on "+host+", "+orFix, "%s is missing: it is not in PATH", what)
		}
		return found(trouble.CannotStart, "install the program on "+host+", "+orFix, "%s is missing: no such file", what)
	case NotExecutable:
		if path.Base(p.Name) == p.Name {
			file = "DIR/" + file
		}
		return found(trouble.CannotStart, "on "+host+", run: chmod +x "+file, "%s is not executable", what)
	case NoInterpreter:
		return found(trouble.CannotStart, "install the interpreter. To see its name, run on "+host+": head -1 "+file, "%s is a script, and its interpreter is missing", what)
	case NoDirectory:
		return found(trouble.CannotStart, fmt.Sprintf("on %s, create the directory of apps.%s.dir. Run: mkdir -p DIR", host, p.App), "app %s: its working directory is missing", p.App)
	case Unguarded:
		return found(trouble.Unguarded, "set the key watchdog. Or, for ext4, stop the app and run: tune2fs -O mmp "+file,
			"app %s: if all processes of regent are killed together, two machines can mount %s", p.App, p.Name)
	case Escapes:
		return found(trouble.Unguarded, config.Escape(p.Name).Hint(), "app %s: %s", p.App, config.Escape(p.Name).Warning())
	case BadUnit, Unusable, NotPermitted:
		why := trouble.Quoting(trouble.CannotStart, p.Why)
		return found(trouble.CannotStart, "on "+host+": "+cmp.Or(why.Advice, "repair that, "+orFix), "app %s: %s", p.App, why.Text)
	case NoUser:
		return found(trouble.CannotStart, fmt.Sprintf("on %s, create the user and group of apps.%s. Run: useradd --system USER", host, p.App), "app %s: its user or group does not exist", p.App)
	}
	return found(trouble.CannotStart, "on "+host+", run: regent doctor", "%s can't start (%s)", what, p.Fault)
}
