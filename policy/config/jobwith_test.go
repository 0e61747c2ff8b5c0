package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestJobThatJoinsTwoAppsGetsAWarning(t *testing.T) {
	for cacheWith, warns := range map[string]bool{"": true, "db": false} {
		c := mustLoad(t, files{"c.yaml": `
distributed: [{app: db, nodes: [n@h]}]
apps:
  db: {command: [x]}
  cache: {command: [x], with: [` + cacheWith + `]}
  report: {command: [x], schedule: "@daily", with: [db, cache]}
`}, "c.yaml")
		if got := fmt.Sprint(c.Warnings); strings.Contains(got, "makes db, cache a group") != warns {
			t.Errorf("cache with [%s]: %s", cacheWith, got)
		}
	}
}
