package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

func newConfigShow() *cobra.Command {
	var t target
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "show [FILE…]",
		Short: "Merge configuration files and print the result, with all defaults",
		Long: `Joins the files and prints one YAML file, with all defaults. You can use that file in their
place.

Without FILE, the command prints the settings that all nodes of the running cluster share:
the distributed apps, the rules and the servers. The rest, such as commands, is in the files
of each node.`,
		Example: `  regent config show node1.config apps.config > node1.yaml
  regent config show cluster.yaml --json
  regent config show`,
		RunE: func(cmd *cobra.Command, files []string) error {
			if len(files) == 0 {
				text, err := t.specification(cmd)
				if err != nil {
					return storeError("config show", err)
				}
				return failed("config show", printConfig(cmd.OutOrStdout(), text, asJSON))
			}
			cfg, err := loadFiles(cmd.Context(), files)
			if err != nil {
				return failed("config show", err)
			}
			for _, w := range cfg.Warnings {
				fmt.Fprintln(cmd.ErrOrStderr(), "regent: warning:", w)
			}
			return failed("config show", printConfig(cmd.OutOrStdout(), cfg.YAML(), asJSON))
		},
	}
	t.bind(cmd)
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// specification returns the specification of the running cluster as YAML.
func (t *target) specification(cmd *cobra.Command) (string, error) {
	var cell policy.Record
	err := t.withClient(cmd, func(ctx context.Context, c *client) error {
		return c.withStore(ctx, func(ctx context.Context, s *kv.Store) (err error) {
			cell, err = s.Read(ctx, policy.ConfigKey())
			return err
		})
	})
	switch {
	case err != nil:
		return "", err
	case cell.Unusable() != "":
		return "", errors.New("the cluster's specification can't be used: " + cell.Unusable())
	case cell.Config == nil:
		return "", errors.New("the cluster has no specification yet: start a node")
	}
	return config.SpecsYAML(cell.Config.Voters, cell.Config.Effective()), nil
}

// configDocument is the document of "config show --json".
type configDocument struct {
	Schema int             `json:"schema"`
	Config json.RawMessage `json:"config"` // is itself a valid configuration
}

func printConfig(w io.Writer, yaml string, asJSON bool) error {
	if !asJSON {
		_, err := io.WriteString(w, yaml)
		return err
	}
	doc, err := config.ToJSON(yaml)
	if err != nil {
		return err
	}
	return printJSON(w, configDocument{1, doc})
}
