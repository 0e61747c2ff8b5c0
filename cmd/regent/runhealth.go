package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"strings"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

const healthForms = `write http://localhost:8080/health, tcp://localhost:8080 or 'exec:COMMAND'. Or write the key health of an app: '{tcp: ":8080", interval: 1s}'`

// parseHealth reads --health with the reader of the nodes, so both have the same rules and defaults.
func parseHealth(text string) (policy.Check, error) {
	wrong := func(why string) (policy.Check, error) {
		return policy.Check{}, usage("--health", "%s", why).WithHint(healthForms)
	}
	text = strings.TrimSpace(text)
	kind, rest, _ := strings.Cut(text, ":")
	mapping, rest := []byte(text), strings.TrimSpace(rest)
	switch { // JSON is YAML
	case kind == "http", kind == "https":
		mapping, _ = json.Marshal(map[string]string{"http": text})
	case kind == "tcp":
		mapping, _ = json.Marshal(map[string]string{"tcp": strings.TrimPrefix(rest, "//")})
	case kind == "exec" && rest != "":
		mapping = []byte("{exec: [/bin/sh]}")
	case !strings.HasPrefix(text, "{"):
		return wrong("expected an http, tcp or exec check")
	}
	check, err := config.ParseHealth(mapping)
	if err != nil {
		return wrong(err.Error())
	}
	if check.Notify || !check.IsSet() {
		return wrong("expected an http, tcp or exec check; notify needs a node")
	}
	// A check that can never pass would stop the command on one machine after the other.
	if check.CAFile != "" {
		_, err = os.ReadFile(check.CAFile)
	} else if len(check.Exec) > 0 {
		check.Exec[0], err = findProgram(check.Exec[0])
	}
	if err == nil && kind == "exec" {
		check.Exec, err = append(check.Exec, "-c", rest), findInShell(strings.Fields(rest)[0])
	}
	if err != nil {
		return check, usage("--health", "%v", err)
	}
	return check, nil
}

var plainProgram = lazy.Compile(`^[\w./-]+$`)

// findInShell fails if a line that begins with this word can't run.
func findInShell(word string) error {
	_, err := findProgram(word)
	if err == nil || !plainProgram.MatchString(word) || !strings.Contains(word, "/") && exec.Command("/bin/sh", "-c", `command -v "$0"`, word).Run() == nil {
		return nil
	}
	return err
}
