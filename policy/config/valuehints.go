package config

// This file says what to write in the place of a value that has the wrong form. A hint quotes no value that may be a secret.

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/regent/regent/policy/config/tree"
)

// mappingExamples are by the name of the key.
var mappingExamples = map[string]string{
	"hosts":    "{a: 10.0.0.1, b: 10.0.0.2, c: 10.0.0.3}",
	"apps":     "{web: {unit: web.service, nodes: all}}",
	"ports":    "{client: 4222, cluster: 6222}",
	"env":      "{PORT: 8080, TZ: UTC}",
	"limits":   "{memory: 512M}",
	"stop":     "{signal: TERM, timeout: 30s}",
	"logs":     "{size: 10M, files: 5}",
	"failback": "{delay: 5m}",
}

func isNo(v tree.Value) bool {
	return slices.Contains([]string{"false", "no", "off", "never", "none", "manual"}, strings.ToLower(v.Text))
}

func isYes(v tree.Value) bool {
	return slices.Contains([]string{"true", "yes", "on", "always", auto}, strings.ToLower(v.Text))
}

const (
	staysHint     = "to keep the app where it is, write takeover: never"
	movesBackHint = "remove the key. An app moves back to a better node by default"
)

// mappingHint is for YAML.
func mappingHint(v tree.Value, what string) string {
	switch {
	case what == "failback" && isNo(v):
		return staysHint
	case what == "failback" && isYes(v):
		return movesBackHint
	case slices.Contains(checkKeys, what):
		return checkHint(v, what)
	case what == inApp:
		return "an app has keys below its name, such as command, unit or compose"
	case what == "nats":
		return "for an external NATS, write nats: {server: nats://10.0.0.5:4222}. The key with true or false belongs in an app, or under defaults"
	case mappingExamples[what] != "":
		return "for example, write " + what + ": " + mappingExamples[what]
	}
	return ""
}

// listHint suggests no list, because the names in it may be wrong too.
func listHint(v tree.Value) string {
	if !v.IsText() || v.Erlang {
		return ""
	}
	return "a list needs brackets, also for one name"
}

// wordHint is for a key with few choices.
func wordHint(v tree.Value, what string) string {
	switch {
	case what == "takeover" && isNo(v):
		return staysHint
	case what == "takeover" && isYes(v):
		return movesBackHint
	case what == "type" && v.Text == "notify":
		return "this is not systemd's Type. To wait for READY=1, write ready: notify"
	case what == "type" && slices.Contains([]string{"simple", "exec", "forking", "oneshot", "dbus"}, v.Text):
		return "this is not systemd's Type. Remove the key; a program that forks or ends at once needs a unit"
	}
	return ""
}

// checkHint chooses the kind of check that the value looks like.
func checkHint(v tree.Value, what string) string {
	_, notPort := strconv.ParseUint(strings.TrimPrefix(v.Text, ":"), 10, 16)
	example := `{tcp: "localhost:80"}`
	switch {
	case v.Erlang:
		return `for example, write [{tcp, "localhost:80"}]`
	case isNo(v):
		return "for no check, remove the key"
	case v.Kind == tree.List, strings.Contains(v.Text, " "):
		example = "{exec: [/usr/local/bin/check, --quiet]}"
	case webAddress.MatchString(v.Text) && len(v.Text) < 100 && !strings.ContainsAny(v.Text, "@?$"):
		example = fmt.Sprintf("{http: %q}", v.Text)
	case strings.HasPrefix(v.Text, "http"), strings.Contains(v.Text, "/"):
		example = `{http: "http://localhost:8080/"}`
	case notPort == nil && strings.Trim(v.Text, ":0") != "":
		example = fmt.Sprintf(`{tcp: "localhost:%s"}`, strings.TrimLeft(v.Text, ":0"))
	}
	return "for example, write " + what + ": " + example
}

func hostHint(text string) string {
	if p, err := netip.ParsePrefix(text); err == nil {
		return "write " + p.Addr().String()
	}
	if strings.Contains(text, "@") {
		return "a host is the part of a node's name after the @"
	}
	return ""
}

func hostPortHint(text string) string {
	if port, err := strconv.ParseUint(text, 10, 16); err == nil && port > 0 {
		return fmt.Sprintf(`for example, write "localhost:%d"`, port)
	}
	if strings.Count(text, ":") > 1 && !strings.ContainsAny(text, "[/") {
		return `an IPv6 address needs brackets. For example, write "[fd00::1]:8080"`
	}
	return "a port is a number from 1 to 65535"
}
