package osproc

import (
	"bytes"
	"encoding/json"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/policy"
)

// The variables that an app's process gets.
const (
	envApp       = "REGENT_APP"
	envNode      = "REGENT_NODE"
	envCluster   = "REGENT_CLUSTER"
	envSession   = "REGENT_SESSION"
	envEpoch     = "REGENT_EPOCH"
	envStartType = "REGENT_START_TYPE"
	envStartFrom = "REGENT_START_FROM"
	envArgs      = "REGENT_ARGS"
	envPhases    = "REGENT_START_PHASES" // names in order, separated by commas; APP:NAME is a phase of an included app

	envNATSURL   = "REGENT_NATS_URL"
	envNATSInbox = "REGENT_NATS_INBOX" // prefix
	envNATSCreds = "REGENT_NATS_CREDS" // this and the next three are paths of files
	envNATSCA    = "REGENT_NATS_CA"
	envNATSCert  = "REGENT_NATS_CERT"
	envNATSKey   = "REGENT_NATS_KEY"
)

// cookiePrefix marks variables that no child ever gets, not even from the app's own Env.
const cookiePrefix = "REGENT_COOKIE"

// notInherited are variables of the node that apps must not get: its NATS credentials and its
// connection to the service manager.
var notInherited = []string{
	"NATS_CONTEXT", "NATS_CREDS", "NATS_NKEY", "NATS_SEED", "NATS_JWT", "NATS_TOKEN",
	"NATS_USER", "NATS_PASSWORD", "NATS_CERT", "NATS_KEY",
	"NOTIFY_SOCKET",
}

type variables map[string]string

// inherited returns the variables of base without the node's secrets.
func inherited(base []string) variables {
	vars := variables{}
	for _, v := range base {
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

// environment returns the variables of an instance. The app's own variables override those of the
// node (base), and the variables REGENT_* override both.
func (c Command) environment(base []string, s run.Start, login NATS) variables {
	vars := inherited(base)
	if dir, err := filepath.Abs(c.Dir); c.Dir != "" && err == nil {
		vars["PWD"] = dir
	}
	for name, value := range c.Env {
		if !strings.HasPrefix(name, cookiePrefix) {
			vars[name] = value
		}
	}
	if s.Kind == policy.StartNormal {
		s.From = ""
	}
	phases := make([]string, len(s.Phases))
	for i, p := range s.Phases {
		phases[i] = p.String()
	}
	maps.Copy(vars, variables{
		envApp:       string(s.App),
		envNode:      string(s.Node),
		envCluster:   s.Cluster,
		envSession:   string(s.Session),
		envEpoch:     strconv.FormatUint(uint64(s.Epoch), 10),
		envStartType: string(s.Kind),
		envStartFrom: string(s.From),
		envArgs:      argsText(s.Args),
		envPhases:    strings.Join(phases, ","),
	})
	if login != (NATS{}) {
		maps.Copy(vars, variables{
			envNATSURL: login.URL, envNATSInbox: login.Inbox,
			envNATSCreds: login.Creds, envNATSCA: login.CA, envNATSCert: login.Cert, envNATSKey: login.Key,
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
	if len(args) == 0 {
		return "null"
	}
	var b bytes.Buffer
	if err := json.Compact(&b, args); err != nil {
		return string(args)
	}
	return b.String()
}
