package main

import (
	"testing"

	"github.com/regent/regent/policy/config"
)

func TestSummarySaysWhereAppsRunAndWhatIsCopied(t *testing.T) {
	const file = `
servers: [a, b, c, d, e, f, g]
apps:
  web: {unit: web.service, nodes: [b, a], data: [/srv/a, /srv/b], copy_every: 10m}
  db: {command: [db], nodes: all, data: /srv/db}
  log: {command: [log], user: nobody, nodes: each}
`
	const want = `APP  NODES                                                        COPIED
db   regent@a, regent@b, regent@c, regent@d, regent@e and 2 more  nothing (data has no copy_every)
log  one instance on each node                                    nothing
web  regent@b, regent@a                                           /srv/a, /srv/b every 10m
Without the key user, a command runs as the node's user, normally root: db
`
	c, err := config.Load(func(string) ([]byte, error) { return []byte(file), nil }, "f.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if got := summaryTable(summarize(c)); got != want {
		t.Errorf("got:\n%s", got)
	}
}
