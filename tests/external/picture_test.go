//go:build linux && screens

package external

import (
	"os"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

// TestPageFollowsAHealthyCluster makes the picture of the README, with the node names of docs/install.md.
func TestPageFollowsAHealthyCluster(t *testing.T) {
	if !*rewrite {
		t.Skip("SKIPPED: only makes a picture: make pictures")
	}
	t.Parallel()
	w := &world{Host: rig.NewHost(t)}
	for _, program := range []string{"billing", "mailer", "shop", "backup"} {
		rig.Check(t, os.Chmod(w.Write(program, "#!/bin/sh\nexec sleep 1000\n"), 0o755))
	}
	w.Env = append(w.Env, "PATH="+w.Dir+":"+os.Getenv("PATH"))
	addresses := rig.NewAddresses(t, "regent@a", "regent@b", "regent@c")
	w.Write("cluster.yaml", `hosts: {a: 127.0.0.1, b: 127.0.0.1, c: 127.0.0.1}
servers: [regent@a, regent@b, regent@c]
apps:
  web: {command: [shop], nodes: all}
  billing: {command: [billing], nodes: [regent@b, regent@c]}
  mailer: {command: [mailer], nodes: [regent@c, [regent@a, regent@b]]}
  backup: {command: [backup], schedule: "30 2 * * *", nodes: all}
`+addresses.YAML()) // with the default lease, because the picture shows how long a failover takes
	clients := map[string]string{}
	for name, a := range addresses {
		clients[name] = a.Client
		w.Begin("node", "--sname", name, "--config", "cluster.yaml")
	}
	w.Ready(clients)
	w.Must("apply", "--yes")
	w.Must("cookie", "creds", "--role", "operator", "--name", "alice", "--dir", "alice")
	_, link := w.ui("--creds", "alice")
	b := newBrowser(t)
	b.do("resize", "1180", "800")
	b.open(link)
	b.sees("#strip", "^All is well")
	b.sees("#a-web", "next: regent@b")
	b.picture("apps", 580)
}
