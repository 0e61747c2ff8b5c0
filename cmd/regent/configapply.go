package main

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func newConfigApply() *cobra.Command {
	var t target
	var on node.Name
	cmd := &cobra.Command{
		Use:         "apply FILE…",
		Annotations: changes(access.Admin),
		Short:       "Do one step of apply: give the cluster the lists, timeouts and rules",
		Long: `This is one step of "regent apply", which is the usual way to change a cluster.
It changes the settings that all nodes share. The command takes these keys from FILE:
  - "distributed" and "rules"
  - for each distributed app: "nodes", "failover_timeout", "takeover", "failback",
    "on_crash_loop", "schedule", "start_phases", "start_type", "with" and "beside"
Several files are merged. The command returns when every node that is up has the change.

Running apps stay where they are. The new lists apply to the next start, failover or command,
and when a node of higher priority returns. Every machine needs a copy of FILE.

The command does not apply the rest of FILE. Each node reads its commands, environment and
users from its own file. The output names such keys if they differ from what a node uses.
To apply them, copy FILE to every machine and run: regent reload --all

Stop an app before you remove it or its nodes. This command never changes the voters. If
"servers" names other voters, the exit code is 6. To change them, run: regent voters NODE...`,
		Example: `  regent config apply cluster.yaml
  regent config apply cluster.yaml apps.yaml --json`,
		RunE: func(cmd *cobra.Command, files []string) error {
			cfg, err := loadFiles(cmd.Context(), files)
			if err := cmp.Or(err, checkFlag("--on", on, node.Parse)); err != nil {
				return err
			}
			if err := unstable.CheckSpecs(cfg.Specs); err != nil {
				return usage("config apply", "%w", err)
			}
			if len(cfg.Specs) == 0 {
				return usage("config apply", "%s has no distributed apps", strings.Join(files, " and "))
			}
			return t.runWithStatus(func(ctx context.Context, c *client, doc *status.Document) error {
				return c.applyConfig(ctx, doc, on, cfg)
			})
		},
	}
	addJSONFlag(cmd)
	addOnFlag(cmd, &on)
	t.bind(cmd)
	return cmd
}

// applyConfig sends the specification to node n. If n is empty, it takes the first node that answers.
func (c *client) applyConfig(ctx context.Context, doc *status.Document, n node.Name, cfg *config.Config) (err error) {
	request := service.Request{Verb: service.VerbConfig, Apps: cfg.Specs}
	if doc.Quorum.Mode == status.Embedded && len(cfg.Servers) > 0 {
		if request.Voters, err = cfg.Voters(""); err != nil {
			return err
		}
	}
	result := struct {
		Schema int `json:"schema"`
		service.ConfigReply
		NotApplied []string `json:"not_applied"`
	}{Schema: status.Schema}
	if err := c.Ask(ctx, cmp.Or(n, doc.Node), request, &result.ConfigReply); err != nil {
		return err
	}
	result.NotApplied = c.unapplied(ctx, doc, cfg)
	c.warnOfUnknownNodes(doc, cfg)
	unchanged := "no change"
	if len(result.NotApplied) > 0 {
		unchanged = "lists, timeouts and rules stay the same"
	}
	var text strings.Builder
	text.WriteString(cmp.Or(strings.Join(result.Changed, "\n"), unchanged) + "\napplied at " + status.Join(result.Nodes, ", ") + "\n")
	for _, line := range joinSimilar(result.NotApplied) {
		text.WriteString("not applied: " + oneLine(line) + "\n")
	}
	return printResult(c.command, result, text.String())
}

// warnOfUnknownNodes names the listed nodes that have never joined. Such a node is either about to boot, or a typo.
func (c *client) warnOfUnknownNodes(doc *status.Document, cfg *config.Config) {
	known := namesOf(doc.Nodes)
	for _, n := range cfg.DistributedNodes() {
		if !slices.Contains(known, string(n)) {
			join := "sudo regent invite | ssh " + n.Host() + " sudo regent join"
			hint := "correct the file, and apply it again. Or, if the machine is new, run: " + join
			if similar := config.MostSimilar(string(n), known); similar != "" {
				hint = "did you mean " + similar + "? Then correct the file, and apply it again. If the machine is new, run: " + join
			}
			c.warn(string(n)+" has never joined this cluster, so it can't take an app over yet", hint)
		}
	}
}
