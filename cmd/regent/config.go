package main

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

func newConfig() *cobra.Command {
	cmd := group(&cobra.Command{
		Use:   "config",
		Short: "Check, show or apply configuration files",
		Example: `  regent config check node1.config node2.config node3.config
  regent config show cluster.yaml
  regent config apply cluster.yaml`,
	})
	cmd.AddCommand(newConfigCheck(), newConfigShow(), newConfigApply())
	return cmd
}

func newConfigCheck() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "check FILE…",
		Short: "Validate configuration files, and whether they agree",
		Long: `Checks each file and prints errors and warnings as FILE:LINE:COL: message. It also compares
the files with one another: all nodes of a cluster must have the same distributed apps,
rules, servers and ports. Of a file without "distributed", it compares only "rules".

The last line names the rules of the apps, erlang or regent. They decide some defaults. To
see these, run: regent config show FILE

Exit code 0: no errors. Exit code 2: errors, or files that differ.`,
		Example: `  regent config check node1.config node2.config node3.config
  regent config check cluster.yaml --json`,
		Args: arguments(true, "FILE"),
		RunE: func(cmd *cobra.Command, files []string) error {
			c, err := untilDone(cmd.Context(), func() (*configCheck, error) { return checkConfigs(manager.ReadConfigFile, files), nil })
			if err != nil {
				return failed("config check", err)
			}
			if asJSON {
				err = printJSON(cmd.OutOrStdout(), c)
			} else {
				err = c.print(cmd.OutOrStdout())
			}
			if err != nil {
				return failed("config check", err)
			}
			return c.failure()
		},
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}

// errInterrupted: the user stopped the command while it read files.
var errInterrupted = errors.New("interrupted")

// untilDone returns the result of f, or errInterrupted when ctx ends. f may read from a FIFO, which
// nothing can interrupt.
func untilDone[T any](ctx context.Context, f func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		v, err := f()
		done <- result{v, err}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		return *new(T), errInterrupted
	}
}

// loadFiles reads configuration files.
func loadFiles(ctx context.Context, files []string) (*config.Config, error) {
	return untilDone(ctx, func() (*config.Config, error) { return manager.LoadConfig(files...) })
}

// finding is an error or a warning about a file.
type finding struct {
	File    string `json:"file"`
	Line    int    `json:"line"` // 0: about the whole file
	Column  int    `json:"column"`
	Warning bool   `json:"warning"`
	Message string `json:"message"`
	Hint    string `json:"hint"`
}

// configCheck is the document of "config check --json".
type configCheck struct {
	Schema   int          `json:"schema"`
	OK       bool         `json:"ok"`
	Rules    policy.Rules `json:"rules"` // empty if there are errors
	Findings []finding    `json:"findings"`
}

// checkConfigs checks each file. It compares the files that have distributed apps with the first of
// them.
func checkConfigs(read config.Reader, files []string) *configCheck {
	c := &configCheck{Schema: 1, OK: true, Findings: []finding{}}
	var first, ruled *config.Config
	var firstFile, ruledFile string
	for _, file := range files {
		cfg, err := config.Load(read, file)
		if err != nil {
			c.add(file, false, err)
			continue
		}
		for _, w := range cfg.Warnings {
			c.add(file, true, w)
		}
		c.checkAlone(file, cfg)
		c.Rules = cfg.Rules
		if cfg.RulesGiven {
			if ruled != nil && ruled.Rules != cfg.Rules && min(len(ruled.Specs), len(cfg.Specs)) == 0 { // otherwise Compare finds it
				c.differ(ruledFile, file, config.Difference{What: "rules", A: string(ruled.Rules), B: string(cfg.Rules)})
			}
			ruled, ruledFile = cfg, file
		}
		switch {
		case len(cfg.Specs) == 0:
		case first == nil:
			first, firstFile = cfg, file
		default:
			c.differ(firstFile, file, config.Compare(first, cfg)...)
		}
	}
	if len(files) > 1 {
		if all, err := config.Load(read, files...); err == nil {
			c.Rules = all.Rules // one file may set the rules for the others
		}
	}
	if !c.OK {
		c.Rules = ""
	}
	return c
}

// checkAlone finds errors with which a node would not start.
func (c *configCheck) checkAlone(file string, cfg *config.Config) {
	if _, err := cfg.Voters(""); err != nil && len(cfg.Specs) > 0 {
		c.add(file, false, err)
	}
	if _, err := cfg.PortMap("", nil); err != nil {
		c.add(file, false, err)
	}
	if _, err := cfg.Timing(false); err != nil {
		c.add(file, false, err)
	}
	if err := manager.CheckSpecs(cfg.Specs); err != nil {
		c.add(file, true, fmt.Errorf("the file is valid, but no node can start with it: %w", err))
	}
}

func (c *configCheck) differ(fileA, fileB string, differences ...config.Difference) {
	for _, d := range differences {
		c.OK = false
		c.Findings = append(c.Findings, finding{
			File: fileB, Message: fmt.Sprintf("%s: %s has %s, %s has %s", subject(d), fileA, d.A, fileB, d.B),
		})
	}
}

func subject(d config.Difference) string {
	if d.App == "" {
		return d.What + " differs"
	}
	return fmt.Sprintf("%s: %s differs", d.App, d.What)
}

func (c *configCheck) add(file string, warning bool, err error) {
	c.OK = c.OK && warning
	found := diagnosed(err)
	if found == nil {
		c.Findings = append(c.Findings, finding{File: file, Warning: warning, Message: err.Error()})
	}
	for _, d := range found {
		if d.File == "" {
			d.File = file
		}
		c.Findings = append(c.Findings, finding{
			File: d.File, Line: d.Line, Column: d.Column, Warning: warning, Message: d.Message, Hint: d.Hint,
		})
	}
}

func (c *configCheck) print(w io.Writer) error {
	var errs []error
	for _, f := range c.Findings {
		_, err := fmt.Fprintln(w, f)
		if f.Hint != "" {
			_, err = fmt.Fprintln(w, "  hint:", f.Hint)
		}
		errs = append(errs, err)
	}
	if c.OK {
		_, err := fmt.Fprintln(w, "ok, rules:", c.Rules)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// String returns FILE:LINE:COL: message.
func (f finding) String() string {
	at, kind := config.Position{File: f.File, Line: f.Line, Column: f.Column}, ""
	if f.Warning {
		kind = "warning: "
	}
	return at.String() + ": " + kind + f.Message
}

func (c *configCheck) failure() error {
	if c.OK {
		return nil
	}
	n := 0
	for _, f := range c.Findings {
		if !f.Warning {
			n++
		}
	}
	return usage("config check", "%d found wrong", n)
}
