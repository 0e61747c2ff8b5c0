package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

func newConfig() *cobra.Command {
	cmd := group(&cobra.Command{
		Use:   "config",
		Short: "Check or show configuration files",
		Long:  `Checks or shows configuration files. To give the cluster a changed file, run: regent apply FILE`,
		Example: `  regent config check cluster.yaml
  regent config show cluster.yaml`,
	})
	section(cmd, "Commands:", newConfigCheck(), newConfigShow(), newConfigSchema())
	section(cmd, forExperts, newConfigApply())
	return cmd
}

func newConfigCheck() *cobra.Command {
	var merge, external bool
	var nowText string
	cmd := &cobra.Command{
		Use:         "check FILE…",
		Annotations: reads(onlyCookie),
		Short:       "Find errors in configuration files, and differences between them",
		Long: `Checks each file and prints errors and warnings as FILE:LINE:COL: message. It also compares
the files with one another: all nodes of a cluster must have the same lists of nodes,
rules, servers and ports. If no app of a file has nodes, only its "rules" are compared.
Different commands, environments or leases are warnings.

An app without "nodes" is an error under regent's rules. So is an app that keeps running, and hands
its work to a daemon, as with "docker run". A node still boots with such a file.

With --merge, the files belong to one node, and are checked as that node merges them.

Without errors, a table says on which nodes each app may run, and which data regent copies.
For each app with a schedule, the command prints the next three due times.

The last line of the output says which set of defaults the apps use: "rules: erlang" or
"rules: regent". To see these defaults, run: regent config show FILE

Exit code 0: no errors. Exit code 2: errors, or files that differ.`,
		Example: `  regent config check cluster.yaml
  regent config check a/cluster.yaml b/cluster.yaml c/cluster.yaml
  regent config check --merge cluster.yaml apps.yaml
  regent config check cluster.yaml --now 2027-03-28T00:00:00Z
  regent config check cluster.yaml --external-nats --json`,
		RunE: func(cmd *cobra.Command, files []string) error {
			now, err := parseNow(nowText)
			if err != nil {
				return err
			}
			c, err := runInterruptibly(cmd.Context(), func() (*configCheck, error) { return checkConfigs(files, merge, external, now), nil })
			if err == nil {
				err = printResult(cmd, c, c.String())
			}
			if err == nil && !c.OK {
				err = usage("config check", "errors found: %d", c.errors)
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&merge, "merge", false, "merge the files as a node does, instead of comparing them")
	cmd.Flags().BoolVar(&external, "external-nats", false, "check for nodes that use an external NATS, and so have no voters")
	cmd.Flags().StringVar(&nowText, "now", "", "print the due times of jobs that follow `TIME`, in RFC 3339 (default: the present)")
	addJSONFlag(cmd)
	return cmd
}

// errInterrupted means that the user stopped the command while it read files.
var errInterrupted = errors.New("interrupted")

// runInterruptibly returns the result of f, or errInterrupted when ctx ends. f may read from a FIFO, which
// nothing can interrupt.
func runInterruptibly[T any](ctx context.Context, f func() (T, error)) (T, error) {
	defer waitsForUser(ctx)()
	var value T
	var err error
	if !async.Receive(ctx, async.Go(func() { value, err = f() })) {
		return *new(T), errInterrupted
	}
	return value, err
}

func loadFiles(ctx context.Context, files []string, params ...config.Param) (*config.Config, error) {
	return runInterruptibly(ctx, func() (*config.Config, error) {
		return config.LoadWithZones(unstable.ReadConfigFile, time.LoadLocation, files, params)
	})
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

// configCheck is the output of "config check --json".
type configCheck struct {
	Schema   int          `json:"schema"`
	OK       bool         `json:"ok"`
	Rules    policy.Rules `json:"rules"` // empty if there are errors
	Findings []finding    `json:"findings"`
	Jobs     []dueTimes   `json:"jobs,omitempty"`
	Apps     []appSummary `json:"apps,omitempty"` // empty if there are errors
	errors   int
	external bool // the nodes use an external NATS
}

// checkConfigs checks each file. Files with distributed apps must agree with the first such file.
// With merge, all files count as one, which has the name of the first.
func checkConfigs(files []string, merge, external bool, now time.Time) *configCheck {
	c := &configCheck{Schema: 1, Findings: []finding{}, external: external}
	var merged []string
	if merge {
		files, merged = files[:1], files[1:]
	}
	var first, withRules *config.Config
	var firstFile, rulesFile string
	loaded := map[string]*config.Config{}
	var all *config.Config // nil: there is one file, or they can't be merged
	if len(files) > 1 {
		all, _ = manager.LoadConfig(files...)
	}
	for _, file := range files {
		cfg, err := manager.LoadConfig(append([]string{file}, merged...)...)
		if err != nil {
			c.add(file, false, err)
			continue
		}
		c.checkSingleFile(file, cfg)
		for _, r := range unstable.RefusedApps(cfg) {
			if !r.LacksNodes || len(cfg.Specs) > 0 || !isPlacedBy(all, r.App) {
				c.add(file, false, r.Diagnostic)
			}
		}
		c.addJobs(cfg, now)
		for _, w := range jobWarnings(file, cfg, now.In(time.Local)) {
			c.add(file, true, w)
		}
		c.compareOwn(files, loaded, file, cfg)
		c.Rules, loaded[file] = cfg.Rules, cfg
		if len(c.Apps) == 0 {
			c.Apps = summarize(cfg)
		}
		if cfg.RulesGiven {
			if withRules != nil && withRules.Rules != cfg.Rules && min(len(withRules.Specs), len(cfg.Specs)) == 0 { // Compare reports this if both files have distributed apps
				c.addDifferences(rulesFile, file, config.Difference{What: "rules", A: string(withRules.Rules), B: string(cfg.Rules)})
			}
			withRules, rulesFile = cfg, file
		}
		switch {
		case len(cfg.Specs) == 0:
		case first == nil:
			first, firstFile = cfg, file
		default:
			c.addDifferences(firstFile, file, config.Compare(first, cfg)...)
		}
	}
	if all != nil {
		c.Rules = all.Rules // one file may set the rules for the others
		c.Apps = summarize(all)
	}
	if c.OK = c.errors == 0; !c.OK {
		c.Rules = ""
		c.Apps = nil
	}
	return c
}

// isPlacedBy reports whether the merged files, which may be nil, say where an app runs. A file without lists may only add to another.
func isPlacedBy(all *config.Config, app policy.App) bool {
	if all == nil {
		return false
	}
	_, listed := all.Spec(app)
	return listed || all.Rules == policy.ErlangRules
}

// checkSingleFile adds the warnings of one file, and the errors that would keep a node from starting.
func (c *configCheck) checkSingleFile(file string, cfg *config.Config) {
	c.external = c.external || cfg.NATS.Server != ""
	for _, w := range cfg.Warnings {
		c.add(file, !w.BarsReload(), w)
	}
	if _, err := cfg.Voters(""); err != nil && len(cfg.Specs) > 0 && !c.external {
		c.add(file, false, err)
		c.Findings[len(c.Findings)-1].Hint += ". Is the arbiter in another file? Then check with --merge. For an external NATS, add the key nats, or check with --external-nats"
	}
	if _, err := cfg.PortMap("", nil); err != nil && !c.external {
		c.add(file, false, err)
	}
	if _, err := cfg.Timing(c.external); err != nil {
		c.add(file, false, err)
	}
	if err := unstable.CheckSpecs(cfg.Specs); err != nil {
		c.add(file, true, fmt.Errorf("the file is valid, but no node can start with it: %w", err))
	}
}

// compareOwn warns about commands and other keys that differ from an earlier file. Nodes may differ in these keys.
func (c *configCheck) compareOwn(files []string, loaded map[string]*config.Config, file string, cfg *config.Config) {
	warned := map[string]bool{}
	for _, other := range files {
		if loaded[other] == nil {
			continue
		}
		for _, key := range config.CompareOwn(loaded[other], cfg) {
			if !warned[key] {
				warned[key] = true
				c.add(file, true, config.Diagnostic{Message: fmt.Sprintf("%s differs from %s", key, other), Hint: "nodes may differ in this key. If that is a mistake, make the files equal"})
			}
		}
	}
}

func (c *configCheck) addDifferences(fileA, fileB string, differences ...config.Difference) {
	for _, d := range differences {
		if c.external && d.App == "" && d.What != "rules" {
			continue // about voters and their addresses
		}
		c.add(fileB, false, fmt.Errorf("%s differs: %s has %s, %s has %s", d.Subject(), fileA, d.A, fileB, d.B))
	}
}

func (c *configCheck) add(file string, warning bool, err error) {
	found := diagnosticsOf(err)
	if found == nil {
		found = config.Diagnostics{{Message: err.Error()}}
	}
	if !warning {
		c.errors += len(found)
	}
	for _, d := range found {
		c.Findings = append(c.Findings, finding{cmp.Or(d.File, file), d.Line, d.Column, warning, d.Message, d.Hint})
	}
}

func (c *configCheck) String() string {
	var b strings.Builder
	for _, f := range c.Findings {
		if f.Warning {
			f.Message = "warning: " + f.Message
		}
		fmt.Fprintf(&b, "%v: %s\n", config.Position{File: f.File, Line: f.Line, Column: f.Column}, f.Message)
		if f.Hint != "" {
			fmt.Fprintln(&b, "  hint:", f.Hint)
		}
	}
	b.WriteString(summaryTable(c.Apps))
	for _, due := range c.Jobs {
		fmt.Fprintln(&b, due)
	}
	if c.OK {
		fmt.Fprintln(&b, "ok, rules:", c.Rules)
	}
	return b.String()
}
