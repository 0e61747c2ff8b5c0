package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/applying"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/kit/output"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/testcookie"
)

const remoteWeb = "remote_apply: true\napps:\n  web: {nodes: all}\n"

func (s *story) read(path string) string {
	s.t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		s.t.Fatal(err)
	}
	return string(text)
}

func (s *story) write(path, text string) string {
	s.t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return path
}

// drafts returns a copy of the file of n1@h, with one edit.
func (s *story) drafts(old, edited string) (path string) {
	s.t.Helper()
	return s.write(filepath.Join(s.t.TempDir(), "new.yaml"), strings.Replace(s.read(s.Nodes["n1@h"].File), old, edited, 1))
}

// allHave checks the files of the nodes.
func (s *story) allHave(text string) {
	s.t.Helper()
	for name, n := range s.Nodes {
		if got := s.read(n.File); got != text {
			s.t.Fatalf("%s has:\n%s\nwant:\n%s", name, got, text)
		}
	}
}

// delivers does a step by hand, as a command that is killed afterwards.
func (s *story) delivers(n node.Name, r applying.Request) applying.Answer {
	s.t.Helper()
	cookie, _ := cred.NewCookie(testcookie.Of("nodes"), false)
	keys, _ := cred.Derive(cookie, defaultCluster)
	c := service.Client{Conn: s.Server.Link().Connect(s.t), Cluster: defaultCluster}
	greeting, noTicket := c.Deliver(s.t.Context(), n, keys, applying.Request{Step: applying.Greet})
	r.Ticket, r.Command = greeting.Ticket, "by hand"
	a, err := c.Deliver(s.t.Context(), n, keys, r)
	if err := cmp.Or(noTicket, err); err != nil {
		s.t.Fatal(err)
	}
	return a
}

func TestApplyInstallsAFileEverywhere(t *testing.T) {
	tell(t, remoteWeb, func(s *story) {
		old, file := s.read(s.Nodes["n1@h"].File), s.drafts("nodes: all", "nodes: [n2@h, n3@h]")
		s.does("apply "+file+" --dry-run --json", 0, "install "+file+" on n1@h, n2@h, n3@h", "move web to n2@h", `"changed":false,"differed":true`)
		s.does("apply "+file, 1, "nothing was changed", "--yes")
		s.does("apply --yes "+s.drafts("nodes: all", "nodes: alle"), 2, "apply on n1@h, n2@h, n3@h", "new.yaml:6:16: expected a list of nodes", "nothing was changed")
		s.does("apply --yes "+s.drafts("apps:", "apps:\n  new: {nodes: [n3@h], command: [/no/such/program]}"), 1, "apply on n3@h: new could not start", "/no/such/program")
		s.does("apply --yes "+s.drafts("apps:", "nats: {server: x, tlsca: /no/such/ca}\napps:"), 2, "/no/such/ca")
		s.does("apply --yes "+s.write(file+".empty", "\n"), 2, "is empty")
		s.allHave(old)

		s.does("apply --yes --json "+file, 0, `"changed":true`, `"installed":["n1@h","n2@h","n3@h"]`)
		s.allHave(s.read(file))
		s.runs("web", "n2@h")
		s.does("status --check", 0, "all is well")
		s.does("events", 0, "installed a new configuration file")
		s.does("apply --yes --json "+file, 0, `"changed":false,"differed":false`)

		s.does("apply --yes "+s.Nodes["n2@h"].File+applying.BackupSuffix, 0)
		s.allHave(old)
	})
}

func TestNodeThatWasDownCatchesUp(t *testing.T) {
	scope.Slow(t)
	tell(t, remoteWeb, func(s *story) {
		s.Nodes["n3@h"].Stop()
		time.Sleep(10 * time.Second)
		file := s.drafts("nodes: all", "nodes: all, failover_timeout: 1s")
		s.does("apply --yes --json "+file, 0, "n3@h does not answer, so it keeps its old file", `"down":["n3@h"]`)
		s.Boot("n3@h")
		time.Sleep(30 * time.Second)
		s.does("status", 0, "files of n3@h differ")
		s.does("apply --yes --json "+file, 0, `"installed":["n3@h"]`)
		s.allHave(s.read(file))
		s.does("status --check", 0, "all is well")
	})
}

func TestNodeThatReturnsWhileTheCommandWaitsGetsTheFile(t *testing.T) {
	scope.Slow(t)
	tell(t, remoteWeb, func(s *story) {
		s.Nodes["n3@h"].Stop()
		time.Sleep(10 * time.Second)
		file := s.drafts("remote_apply: true", "") // no plan compares this key
		s.delivers("n1@h", applying.Request{Step: applying.Hold})
		var out output.Buffer
		code := make(chan int)
		go func() {
			code <- Main(s.Context(), []string{"apply", "--yes", "--json", file}, strings.NewReader(""), &out, &out)
		}()
		time.Sleep(2 * time.Second)
		s.Boot("n3@h")
		if got := <-code; got != 0 || !strings.Contains(out.String(), `"installed":["n1@h","n2@h","n3@h"]`) {
			s.t.Fatalf("exit code %d:\n%s", got, &out)
		}
		s.allHave(s.read(file))
	})
}

func TestSecondCommandWaitsAndFinishesTheWorkOfAKilledOne(t *testing.T) {
	scope.Slow(t)
	tell(t, remoteWeb, func(s *story) {
		last := s.read(s.Nodes["n1@h"].File)
		// A command is killed after the first node. Its file even drops the key.
		file := s.drafts("remote_apply: true", "")
		s.delivers("n1@h", applying.Request{Step: applying.Hold})
		s.delivers("n1@h", applying.Request{Step: applying.Install, File: []byte(s.read(file)), Base: applying.Sum([]byte(last))})
		s.does("apply --yes --timeout 5s "+file, 1, "another regent apply is under way")
		s.does("apply --yes --json "+file, 0, `"installed":["n2@h","n3@h"]`, "will accept no further file")
		s.allHave(s.read(file))
		if a := s.delivers("n1@h", applying.Request{Step: applying.Undo}); !a.Busy {
			s.t.Errorf("the first command could go on: %+v", a)
		}
		s.delivers("n1@h", applying.Request{Step: applying.Hold})
		if a := s.delivers("n1@h", applying.Request{Step: applying.Undo, File: []byte(s.read(file))}); a.Refusal == "" {
			s.t.Errorf("the first command could undo the work of the second: %+v", a)
		}
		s.allHave(s.read(file))
	})
}

// watches calls see() for each request with a file, and for each answer, as any user of the nodes' account could.
func (s *story) watches(see func(*nats.Msg)) {
	nc := s.Server.Link().Connect(s.t)
	for _, subject := range []string{"regent.default.api.*.file", "_INBOX.>"} {
		if _, err := nc.Subscribe(subject, see); err != nil {
			s.t.Fatal(err)
		}
	}
	time.Sleep(time.Second)
}

func TestLateRefusalPutsTheOldFilesBack(t *testing.T) {
	scope.Slow(t)
	tell(t, remoteWeb, func(s *story) {
		last, old, file := s.Nodes["n3@h"].File, s.read(s.Nodes["n3@h"].File), s.drafts("nodes: all", "nodes: [n2@h]")
		backup := s.write(s.Nodes["n1@h"].File+applying.BackupSuffix, "older")
		s.watches(func(*nats.Msg) {
			if s.read(s.Nodes["n1@h"].File) != old && s.read(last) == old {
				s.write(last, old+"# by hand\n")
			}
		})
		s.does("apply --yes "+file, 1, "apply on n3@h", "somebody has changed", "nothing was changed")
		s.write(last, strings.TrimSuffix(s.read(last), "# by hand\n"))
		s.allHave(old)
		if got := s.read(backup); got != "older" {
			s.t.Errorf("the backup has %q", got)
		}
		s.runs("web", "n1@h")
	})
}

func TestApplyNeedsTheKeyAndTheCookie(t *testing.T) {
	scope.Slow(t)
	tell(t, remoteWeb, func(s *story) {
		old, file := s.read(s.Nodes["n1@h"].File), s.drafts("nodes: all", "nodes: [n2@h]")
		stranger := s.write(file+".cookie", testcookie.Of("stranger"))
		s.does("apply --yes --cookie-file "+stranger+" "+file, exitRefused, "not sealed with this node's cookie")
		s.write(s.Nodes["n2@h"].File, strings.Replace(old, "remote_apply: true", "", 1))
		s.does("apply --yes "+file, 1, "apply on n2@h: the present file lacks remote_apply: true")
		pending := s.write(s.Nodes["n3@h"].File, strings.NewReplacer("remote_apply: true", "", "nodes: all", "nodes: all, env: {A: sesame}").Replace(old))
		if a := s.delivers("n3@h", applying.Request{Step: applying.Check, File: []byte(s.read(pending))}); len(a.Changes) != 1 || a.Changes[0].Detail != "" {
			s.t.Errorf("a node without the key tells its values: %+v", a.Changes)
		}
		s.write(pending, old)
		s.delivers("n2@h", applying.Request{Step: applying.Hold})
		present := s.read(s.Nodes["n2@h"].File)
		if a := s.delivers("n2@h", applying.Request{Step: applying.Install, File: []byte(old), Base: applying.Sum([]byte(present))}); a.Refusal == "" || s.read(s.Nodes["n2@h"].File) != present {
			s.t.Errorf("a step without the check was accepted: %+v", a)
		}
		s.write(s.Nodes["n2@h"].File, old)
		s.allHave(old)
	})
}

func TestUserOfNATSCanNotReadOrRepeatAFile(t *testing.T) {
	scope.Slow(t)
	tell(t, remoteWeb, func(s *story) {
		old, file := s.read(s.Nodes["n1@h"].File), s.drafts("nodes: all", "nodes: all, env: {PASSWORD: sesame}")
		var mu sync.Mutex
		var seen []*nats.Msg
		s.watches(func(m *nats.Msg) {
			mu.Lock()
			defer mu.Unlock()
			seen = append(seen, m)
		})
		s.does("apply --yes "+file, 0, "sesame")
		s.does("apply --yes "+s.write(file, old), 0)
		mu.Lock()
		recorded := seen
		mu.Unlock()
		nc, repeated := s.Server.Link().Connect(s.t), 0
		for _, m := range recorded {
			var r service.Request
			if _ = json.Unmarshal(m.Data, &r); bytes.Contains(append(r.Sealed, m.Data...), []byte("sesame")) {
				s.t.Fatalf("%s shows the file: %s", m.Subject, m.Data)
			}
			if strings.HasSuffix(m.Subject, ".file") {
				ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
				_, err := nc.RequestWithContext(ctx, m.Subject, m.Data)
				if cancel(); err != nil {
					s.t.Fatal(err)
				}
				repeated++
				s.allHave(old)
			}
		}
		if repeated < 24 {
			s.t.Errorf("only %d requests were repeated", repeated)
		}
	})
}
