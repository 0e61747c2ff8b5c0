package main

import (
	"cmp"
	"fmt"
	"regexp"
	"runtime/debug"
	"strings"

	"github.com/spf13/cobra"
)

// release is the version of this source. "make VERSION=1.2.3" builds with another one.
var release = "0.8.0"

type version struct {
	Schema  int    `json:"schema"`
	Version string `json:"version"`
	Commit  string `json:"commit"`
	NATS    string `json:"nats"` // version of nats-server
}

func thisVersion() version { return versionOf(debug.ReadBuildInfo()) }

func versionOf(info *debug.BuildInfo, _ bool) version {
	v, info := version{Schema: 1, Version: release, Commit: "unknown", NATS: "unknown"}, cmp.Or(info, new(debug.BuildInfo))
	if module := info.Main.Version; strings.HasPrefix(module, "v") { // "go install" records only this: a tag, or a date and a commit
		v.Commit = regexp.MustCompile(`.*\d{14}-`).ReplaceAllString(module, "")
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			v.Commit = s.Value
		}
	}
	for _, d := range info.Deps {
		if d.Path == "github.com/nats-io/nats-server/v2" {
			v.NATS = d.Version
		}
	}
	return v
}

func newVersion() *cobra.Command {
	cmd := &cobra.Command{
		Use:         "version",
		Annotations: reads(onlyCookie),
		Short:       "Print the versions of regent and of its built-in NATS server",
		Example: `  regent version
  regent version --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			v := thisVersion()
			return printResult(cmd, v, fmt.Sprintf("regent %s\ncommit %s\nnats-server %s\n", v.Version, v.Commit, v.NATS))
		},
	}
	addJSONFlag(cmd)
	return cmd
}
