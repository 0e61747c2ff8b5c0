package osproc

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
)

// cookiePrefix marks variables that no child ever gets, not even from the app's own Env.
const cookiePrefix = "REGENT_COOKIE"

// notInherited are variables of the node that apps must not get: its NATS credentials and its
// connection to the service manager.
var notInherited = []string{
	"NATS_CONTEXT", "NATS_CREDS", "NATS_NKEY", "NATS_SEED", "NATS_JWT", "NATS_TOKEN",
	"NATS_USER", "NATS_PASSWORD", "NATS_CERT", "NATS_KEY",
	"NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID",
}

type variables map[string]string

// inherited returns the node's variables without its secrets.
func inherited(nodeEnv []string) variables {
	vars := variables{}
	for _, v := range nodeEnv {
		name, value, ok := strings.Cut(v, "=")
		switch {
		case !ok, name == "":
		case strings.HasPrefix(name, cookiePrefix), strings.HasPrefix(name, "REGENT_NATS_"), slices.Contains(notInherited, name):
		case name == "NATS_URL" && strings.Contains(value, "@"): // user:password@host or token@host
		default:
			vars[name] = value
		}
	}
	return vars
}

// environment returns the variables of an instance. The app's own variables override the node's, and
// the variables REGENT_* override both.
func (c Command) environment(nodeEnv []string, s run.Start, login NATS) variables {
	vars := inherited(nodeEnv)
	if dir, err := filepath.Abs(c.Dir); c.Dir != "" && err == nil {
		vars["PWD"] = dir
	}
	maps.Copy(vars, c.Env)
	maps.DeleteFunc(vars, func(name, _ string) bool { return strings.HasPrefix(name, cookiePrefix) })
	if s.StartType == policy.StartNormal {
		s.From = ""
	}
	phases := make([]string, len(s.Phases))
	for i, p := range s.Phases {
		phases[i] = p.String()
	}
	maps.Copy(vars, variables{
		"REGENT_APP":          string(s.App),
		"REGENT_NODE":         string(s.Node),
		"REGENT_CLUSTER":      s.Cluster,
		"REGENT_SESSION":      string(s.Session),
		"REGENT_EPOCH":        strconv.FormatUint(uint64(s.Epoch), 10),
		"REGENT_START_TYPE":   string(s.StartType),
		"REGENT_START_FROM":   string(s.From),
		"REGENT_ARGS":         argsText(s.Args),
		"REGENT_START_PHASES": strings.Join(phases, ","), // APP:NAME is a phase of an included app
	})
	if !s.Due.IsZero() {
		vars["REGENT_DUE"] = s.Due.Format(time.RFC3339)
	}
	if login != (NATS{}) {
		maps.Copy(vars, variables{
			"REGENT_NATS_URL": login.URL, "REGENT_NATS_INBOX": login.Inbox,
			"REGENT_NATS_CREDS": login.Creds, "REGENT_NATS_CA": login.CA, "REGENT_NATS_CERT": login.Cert, "REGENT_NATS_KEY": login.Key,
		})
	}
	return vars
}

// list returns NAME=VALUE for each variable, sorted. It never returns nil: to os.StartProcess, nil
// means all variables of this process.
func (vars variables) list() []string {
	env := make([]string, 0, len(vars))
	for _, name := range slices.Sorted(maps.Keys(vars)) {
		env = append(env, name+"="+vars[name])
	}
	return env
}

// argsText returns the start arguments as JSON on one line, or null if there are none.
func argsText(args json.RawMessage) string {
	var b bytes.Buffer
	if err := json.Compact(&b, args); err != nil {
		return cmp.Or(string(args), "null")
	}
	return b.String()
}
