package main

import (
	"cmp"
	"context"
	"strings"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func newConfigApply() *cobra.Command {
	var f requestFlags
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "apply FILE…",
		Short: "Give the whole cluster new lists of nodes, failover timeouts and rules",
		Long: `Gives all nodes the part of FILE on which they must agree: distributed, rules, and for each
distributed app takeover, on_crash_loop, start_phases and start_type. The command returns
when every node that is up has the change. Several files count as one, as with --config.

No running app moves. The new lists count for the next start, failover or command, and when
a better node returns. Afterwards, replace the old file on every machine by FILE.

The command does not apply the rest of FILE. Each node reads its commands, environment and
users from its own file when it starts.

Stop an app before you take it out of distributed. This command can't change the voters: if
FILE names other voters, it ends with exit code 6.`,
		Example: `  regent config apply cluster.yaml
  regent config apply node1.config apps.config --json`,
		Args: arguments(true, "FILE"),
		RunE: func(cmd *cobra.Command, files []string) error {
			cfg, err := loadFiles(cmd.Context(), files)
			if err != nil {
				return failed("config apply", err)
			}
			if err := manager.CheckSpecs(cfg.Specs); err != nil {
				return usage("config apply", "%w", err)
			}
			if len(cfg.Specs) == 0 {
				return usage("config apply", "%s has no distributed apps", strings.Join(files, " and "))
			}
			reply, err := f.apply(cmd, cfg)
			if err != nil {
				return err
			}
			text := cmp.Or(strings.Join(reply.Changed, "\n"), "no change") + "\napplied at " + joined(reply.Nodes, ", ") + "\n"
			return failed("config apply", printTextOrJSON(cmd, asJSON, text, appliedDoc{status.Schema, reply.Nodes, reply.Changed}))
		},
	}
	f.bind(cmd, "")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// apply sends the specification to one node: the named one, or the one that answers first.
func (f *requestFlags) apply(cmd *cobra.Command, cfg *config.Config) (reply service.ConfigReply, err error) {
	err = f.run(cmd, func(ctx context.Context, c *client) error {
		doc, err := c.status(ctx)
		if err != nil {
			return err
		}
		request := service.Request{Verb: service.VerbConfig, Apps: cfg.Specs}
		if doc.Quorum.Mode == status.Embedded {
			if request.Voters, err = cfg.Voters(""); err != nil {
				return failed("config apply", err)
			}
		}
		return c.ask(ctx, cmp.Or(f.node, doc.Node), request, &reply)
	})
	return reply, err
}

// appliedDoc is the document of "config apply --json".
type appliedDoc struct {
	Schema  int         `json:"schema"`
	Nodes   []node.Name `json:"nodes"`
	Changed []string    `json:"changed"`
}
