package compat

import (
	"os"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

func lines(t *testing.T, file string) []string {
	t.Helper()
	text, err := os.ReadFile("testdata/" + file)
	rig.Check(t, err)
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

// Each line has a command with all its flags. The command parses them before it prints its help.
func TestOldCommandsAndFlags(t *testing.T) {
	h := rig.NewHost(t)
	for _, line := range lines(t, "flags.txt") {
		command, _, _ := strings.Cut(line, " -")
		if help := h.Must(append(strings.Fields(line), "--help")...); !strings.Contains(help, "Usage:\n  regent "+command) {
			t.Errorf("regent %s prints the help of another command:\n%s", command, help)
		}
	}
}

// The two files have every key. Each case replaces one value by the others that the key had.
func TestOldKeysAndValues(t *testing.T) {
	h := rig.NewHost(t)
	for _, file := range []string{"all.yaml", "all.config"} {
		text := strings.Join(lines(t, file), "\n")
		h.Must("config", "show", h.Write(file, text))
		// A node still boots with a local app that does not say so, but "config check" refuses it under regent's rules.
		text = strings.Replace(text, "local: {", "local: {nodes: each, ", 1)
		r := h.Run("config", "check", h.Write(file, text))
		if r.Code != 0 || !strings.Contains(r.Out+r.ErrOut, "takeover overlap acts as exclusive") {
			t.Errorf("%s: %+v", file, r)
		}
		for value, others := range map[string]string{
			"overlap": "exclusive never", "permanent": "transient temporary", "otp": "full",
			"INT": "TERM QUIT HUP USR1 USR2 ABRT ALRM PIPE WINCH KILL",
		} {
			if !strings.Contains(text, value) {
				t.Fatalf("%s lacks the value %s", file, value)
			}
			for other := range strings.FieldsSeq(others) {
				h.Must("config", "check", h.Write(file, strings.Replace(text, value, other, 1)))
			}
		}
	}
}

// The node is distributed by load/2, has a lease above today's limit, and must set all old variables.
func TestOldNodeRunsItsApp(t *testing.T) {
	h := rig.NewHost(t)
	h.Configure("node.yaml", "lease: 1h\nservers: [node1@lxw]\napps: {a: {command: [sh, -c, 'env >env.tmp; mv env.tmp env; sleep 1000']}}", "node1@lxw")
	p := h.Begin("erl", "-noshell", "-sname", "node1@lxw", "-config", "node.yaml", "--new-cluster",
		"-eval", "application:load(a, {a, 500, [node1@lxw]}), application:start(a).")
	p.Says("lease 1h0m0s is too long: the node uses 10m0s")
	wait.For(t, "the app's environment", func() bool { _, err := os.Stat(h.File("env")); return err == nil })
	env := "\n" + h.Read("env")
	for _, name := range lines(t, "variables.txt") {
		if !strings.Contains(env, "\n"+name+"=") {
			t.Errorf("the app does not get %s", name)
		}
	}
	if strings.Contains(env, "\nREGENT_EPOCH=0\n") {
		t.Error("the app is local: load/2 had no effect")
	}
	p.Terminate()
}
