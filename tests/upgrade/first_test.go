//go:build linux

package upgrade

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// These tests are about the first release, whose data the present one converts.

func firstSite(t *testing.T, voters int) *site {
	t.Helper()
	t.Parallel()
	return newSite(t, rig.Release(t, first.Commit), voters, 0)
}

// refuses starts a node that must end at once with these words.
func (s *site) refuses(node string, words ...string) {
	s.T.Helper()
	s.boot(node)
	s.nodes[node].Says(words...)
	if s.nodes[node].Wait() == 0 {
		s.T.Errorf("%s has ended with 0", node)
	}
	delete(s.nodes, node)
}

func TestOneVoterAfterTheOther(t *testing.T) {
	s := firstSite(t, 3)
	old := s.Program
	s.boot()
	s.awaitRun("node3@lxw", 0)
	fillBucket(t, s.jetStream(), ledger, 3)

	s.halt("node3@lxw")
	s.upgrade()
	s.boot("node3@lxw")
	s.nodes["node3@lxw"].Says("waits", "still runs the first release")
	epoch := s.awaitRun("node2@lxw", 0)

	s.halt("node3@lxw") // the operator goes back
	s.Program = old
	s.boot("node3@lxw")
	s.awaitRun("node3@lxw", epoch)

	s.halt("node3@lxw") // and tries again: this voter misses the last writes of the first release
	s.awaitRun("node2@lxw", epoch)
	history := s.history()
	s.upgrade()
	s.boot("node3@lxw")
	s.halt("node2@lxw")
	s.boot("node2@lxw")
	s.nodes["node2@lxw"].Says("waits", "node1@lxw still runs the first release")
	epoch = s.epoch()
	s.halt("node1@lxw")
	s.continues("node3@lxw", epoch) // a majority is enough
	s.keeps(history)

	s.boot("node1@lxw")
	s.nodes["node1@lxw"].Says("has converted its store")
	s.awaitCopies()
	epoch = s.epoch()
	s.halt("node3@lxw")
	s.continues("node2@lxw", epoch)
	checkBucket(t, s.jetStream("--app", "web"), ledger)

	s.Program = old
	s.refuses("node3@lxw", "data directory belongs to another server")
}

// A file or a directory in the wrong place stops the conversion at each of its steps, as a crash would.
func TestConversionContinuesAfterFailure(t *testing.T) {
	s := firstSite(t, 3)
	old := s.Program
	s.boot()
	s.awaitRun("node3@lxw", 0)
	fillAppAccount(t, s.jetStream(), 3, jetstream.FileStorage)
	history := s.history()
	s.halt()
	epoch := s.epoch()

	var marker struct{ Identity string }
	rig.Check(t, json.Unmarshal([]byte(s.Read("node1@lxw/nats/server.json")), &marker))
	_, system, _ := strings.Cut(marker.Identity, ".")
	accounts := rig.Authority(t, s.Read("cookie")).Identity()
	for _, n := range s.names {
		dir := s.File(n + "/nats/jetstream")
		rig.Check(t, os.Mkdir(filepath.Join(dir, system, "_js_/_meta_/converted"), 0o700))
		s.Write(filepath.Join(dir, accounts.AppAccount("web")), "")
		for _, obstacle := range []string{accounts.System + "/_js_/_meta_/converted", accounts.AppAccount("web")} {
			s.upgrade()
			s.refuses(n, "convert the store of the first release", obstacle, "start the node again")
			s.Remove(filepath.Join(dir, obstacle))
		}
	}
	for _, program := range []string{old, rig.Release(t, rig.Releases[1].Commit)} {
		s.Program = program
		s.refuses("node1@lxw", "has format 0")
	}

	s.upgrade()
	s.boot()
	s.continues("node3@lxw", epoch)
	s.keeps(history)
	checkAppAccount(t, s.jetStream("--app", "web"))
}

// Version 0.1.0 ignored the store of the first release, and began a new one beside it.
func TestDirectoryWithTwoStores(t *testing.T) {
	s := firstSite(t, 1)
	old := s.Program
	runs := func(program string) []string {
		epoch := s.epoch()
		s.Program = program
		s.boot()
		s.awaitRun("node1@lxw", epoch)
		defer s.halt()
		return s.history()
	}
	runs(old)
	later := runs(rig.Release(t, rig.Releases[1].Commit))

	epoch := s.epoch()
	s.upgrade()
	s.boot()
	s.nodes["node1@lxw"].Says("this node uses the new one", "To keep the data of the first release")
	s.continues("node1@lxw", epoch)
	s.keeps(later)
	s.halt()

	history := runs(old)
	s.upgrade()
	s.refuses("node1@lxw", "this node has two stores", "remove all other directories")
	dirs, err := os.ReadDir(s.File("node1@lxw/nats/jetstream"))
	rig.Check(t, err)
	for _, dir := range dirs {
		if !strings.Contains(s.Read("node1@lxw/nats/server.json"), dir.Name()) {
			s.Remove("node1@lxw/nats/jetstream/" + dir.Name())
		}
	}
	epoch = s.epoch()
	s.boot()
	s.continues("node1@lxw", epoch)
	s.keeps(history)
}

func TestOneNodeAfterTheOtherOnExternalNATS(t *testing.T) {
	t.Parallel()
	s := newExternalSite(t, rig.Release(t, first.Commit))
	old := s.Program
	s.boot()
	s.awaitRun("node2@lxw", 0)
	s.halt("node2@lxw")
	epoch := s.awaitRun("node1@lxw", 0)

	s.upgrade()
	s.boot("node2@lxw")
	s.nodes["node2@lxw"].Says("waits", "first release still have a lease", "node1")
	if s.epoch() != epoch {
		t.Errorf("web has moved: %v", s.runs())
	}
	s.halt("node1@lxw")
	s.continues("node2@lxw", epoch)

	s.Program = old
	s.refuses("node1@lxw", "fingerprint")
	s.upgrade()
	s.Write("cookie", strings.Repeat("0123456789abcdef", 4))
	s.refuses("node1@lxw", "fingerprint")
}

// The first release derived another key from the cookie, and printed another configuration for the server.
func TestKeyOnExternalNATS(t *testing.T) {
	s := firstSite(t, 1)
	key := regexp.MustCompile(`nkey: U\w+`)
	server := rig.StartServer(t, rig.JetStream+s.Must("cookie", "creds", "--stanza"))
	s.flags = []string{"--server", server.URL("")}
	s.boot()
	epoch := s.awaitRun("node1@lxw", 0)
	s.halt()

	s.upgrade()
	s.refuses("node1@lxw", "the key has changed", "the NATS account of the old key")
	stanza, conf := s.Must("cookie", "creds", "--stanza"), s.Read(server.Conf)
	before, _, _ := strings.Cut(conf, "authorization {")
	server.Write(before + `authorization { users: [{ ` + key.FindString(stanza) + `, permissions: { publish: { deny: "regent.default.kv.>" } } }] }`)
	server.Restart()
	s.boot()
	s.continues("node1@lxw", epoch)
	s.halt()

	server.Write(before + stanza) // it has other accounts
	server.Restart()
	s.boot()
	s.nodes["node1@lxw"].Says("the bucket is not the one that this node has used before")
}

// The cookies come from the first release, and the operator has not renamed the files after a rotation.
func TestCookiesOfFirstRelease(t *testing.T) {
	s := firstSite(t, 1)
	s.Remove("cookie")
	s.Must("cookie", "init")
	s.Must("cookie", "init", "--cookie-file", "cookie.next")
	s.boot()
	epoch := s.awaitRun("node1@lxw", 0)
	s.do("cookie", "rotate")
	s.halt()

	s.upgrade()
	s.boot()
	s.continues("node1@lxw", epoch)
	s.do("status", "--cookie-file", s.Write("new", s.Read("cookie.next")))
	s.Fails(4, nil, "status", "--cookie-file", s.Write("dropped", s.Read("cookie")))
}

// An Erlang file has other defaults than YAML, and the first release has not stored them. It also had "overlap".
func TestSpecificationOfFirstRelease(t *testing.T) {
	s := firstSite(t, 1)
	yaml := s.Read("cluster.yaml")
	s.Write("cluster.yaml", strings.Replace(yaml, "web: {", "web: {takeover: overlap, ", 1))
	s.boot()
	epoch := s.awaitRun("node1@lxw", 0)
	s.Write("cluster.yaml", strings.Replace(s.Read("cluster.yaml"), "timeout: 0s", "timeout: 10ms", 1))
	s.do("config", "apply", "cluster.yaml")
	if config := s.records()["config"]; !strings.Contains(config, "overlap") {
		t.Fatalf("the first release has stored %s", config)
	}
	s.do("backup", "backup.json")
	s.halt()

	s.Write("cluster.yaml", "rules: erlang\n"+strings.NewReplacer("timeout: 0s", "timeout: 10ms", "web: {", "web: {start_type: full, ").Replace(yaml))
	s.upgrade()
	s.boot()
	s.continues("node1@lxw", epoch)
	config := s.records()["config"]
	if !strings.Contains(config, `"applied":true`) || !strings.Contains(config, `"rules":"erlang"`) || strings.Contains(config, "overlap") {
		t.Errorf("the specification is %s", config)
	}
	if got := s.Run("restore", "backup.json"); got.Code != 0 || strings.Contains(got.ErrOut+s.nodes["node1@lxw"].Stderr(), "differ") || strings.Contains(got.ErrOut, "warning") {
		t.Errorf("regent restore: %+v", got)
	}
}

// Without a warden, the child of an app survives the kill of its node.
func TestLeftoversOfFirstReleaseAreKilled(t *testing.T) {
	s := firstSite(t, 1)
	pulse := rig.Build(t, "./tests/upgrade/pulse")
	script := s.Write("app.sh", fmt.Sprintf("%s \"$1\" & echo $! > %s; wait\n", pulse, s.File("pid")))
	s.Write("cluster.yaml", strings.Replace(s.Read("cluster.yaml"), strconv.Quote(pulse), fmt.Sprintf("/bin/sh, %q", script), 1))
	s.flags = []string{"--warden", "off"}
	s.boot()
	epoch := s.awaitRun("node1@lxw", 0)
	var pid int
	wait.For(t, "the app has written the pid of its child", func() bool {
		text, _ := os.ReadFile(s.File("pid"))
		pid, _ = strconv.Atoi(strings.TrimSpace(string(text)))
		return pid > 0
	})
	s.nodes["node1@lxw"].Kill()
	rig.Check(t, syscall.Kill(pid, 0))

	s.upgrade()
	s.boot()
	s.nodes["node1@lxw"].Says("killed processes that were left")
	s.continues("node1@lxw", epoch)
	s.nodes["node1@lxw"].Terminate() // without a warden, a kill would leave the app's child behind
}
