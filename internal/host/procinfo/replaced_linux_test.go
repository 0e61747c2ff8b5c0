package procinfo

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestLook(t *testing.T) {
	for name, c := range map[string]struct{ command, change, want string }{
		"renamed over":       {"./cat", "cp cat new; mv new cat", "cat"},
		"moved away":         {"./cat", "mv cat old; cp old cat", "cat"},
		"a link is switched": {"$PWD/v/cat", "mkdir 2; cp cat 2; ln -sfn 2 v", "v/cat"},
		"a script":           {"$PWD/script", "cp script new; mv new script", "script"},
		"touched":            {"./cat", "touch cat; chmod 700 cat", ""},
		"only removed":       {"./cat", "rm cat", ""},
		"a file of data":     {"./cat - $PWD/data", "echo more >>data", ""},
	} {
		t.Run(name, func(t *testing.T) {
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			dir, err := filepath.EvalSymlinks(t.TempDir())
			check(err)
			shell := func(line string) *exec.Cmd {
				cmd := exec.Command("sh", "-ec", line)
				cmd.Dir = dir
				return cmd
			}
			cmd := shell(`cp /bin/cat .; ln -s . v; echo x >data; printf '#!/bin/sh -e\ncat; :\n' >script; chmod +x script data; exec ` + c.command)
			in, _ := cmd.StdinPipe()
			out, _ := cmd.StdoutPipe()
			check(cmd.Start())
			defer func() { _, _ = in.Close(), cmd.Wait() }()
			_, _ = in.Write([]byte{0})
			_, err = out.Read([]byte{0})
			check(err)
			var w ProgramWatcher
			if got := w.Look(Descendants(cmd.Process.Pid, ProcessesMax)); got != "" {
				t.Fatalf("before the change: %q", got)
			}
			check(shell(c.change).Run())
			if got := strings.TrimPrefix(w.Look(Descendants(cmd.Process.Pid, ProcessesMax)), dir+"/"); got != c.want {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
