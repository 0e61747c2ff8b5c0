package main

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/spf13/cobra"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/config"
)

func newConfigShow() *cobra.Command {
	var t target
	cmd := &cobra.Command{
		Use:         "show [FILE…]",
		Annotations: reads(access.Admin),
		Short:       "Merge configuration files and print the result, with all defaults",
		Long: `Merges the files and prints the result as YAML, with all defaults. The output is a valid
configuration, and can replace the files. The value "auto" means the same as no key.

Without FILE, the command prints the settings that all nodes of the running cluster share:
the distributed apps, the rules and the servers. The rest, such as commands, is in the files
of each node.`,
		Example: `  regent config show cluster.yaml apps.yaml > merged.yaml
  regent config show cluster.yaml --json
  regent config show`,
		RunE: func(cmd *cobra.Command, files []string) error {
			if len(files) == 0 {
				return t.run(forFullAccess, printSpecification)
			}
			cfg, err := loadFiles(cmd.Context(), files)
			if err != nil {
				return err
			}
			for _, w := range cfg.WarningsAndRefusals() {
				warnf(cmd, "%v", w)
			}
			return printConfig(cmd, cfg.YAML())
		},
	}
	addJSONFlag(cmd)
	t.bind(cmd)
	return cmd
}

// printSpecification prints the settings that all nodes of the running cluster share.
func printSpecification(ctx context.Context, c *client) error {
	yaml, err := c.specificationText(ctx, slices.Clone)
	if err != nil {
		return err
	}
	return printConfig(c.command, yaml)
}

func (c *client) specificationText(ctx context.Context, shown func([]policy.Spec) []policy.Spec) (yaml string, err error) {
	err = c.withStore(ctx, func(ctx context.Context, s *kv.Store) error {
		record, err := s.Read(ctx, policy.ConfigKey())
		switch {
		case err != nil:
			return err
		case record.Unusable() != "":
			return errors.New("the cluster's specification can't be used: " + record.Unusable())
		case record.Config == nil:
			return errors.New("the cluster has no specification yet: start a node")
		}
		roster, _, err := s.ReadRoster(ctx)
		if err != nil {
			return err
		}
		if !roster.Fixed() {
			roster.Voters = record.Config.Voters
		}
		yaml = config.SpecsYAML(roster.Target(), shown(record.Config.Effective()))
		return nil
	})
	return yaml, err
}

func printConfig(cmd *cobra.Command, yaml string) error {
	if !wantsJSON(cmd) {
		return printf(cmd, "%s", yaml)
	}
	converted, err := config.ToJSON(yaml)
	if err != nil {
		return err
	}
	return printJSON(cmd.OutOrStdout(), struct {
		Schema int             `json:"schema"`
		Config json.RawMessage `json:"config"` // a node can load this value as its configuration
	}{1, converted})
}
