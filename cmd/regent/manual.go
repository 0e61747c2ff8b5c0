package main

// This file makes the man pages, the scripts for shells and the schema, from the tables of commands and keys.

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/regent/regent/policy/config"
)

func newConfigSchema() *cobra.Command {
	return &cobra.Command{
		Use:         "schema",
		Annotations: reads(onlyCookie),
		Short:       "Print the JSON Schema of a YAML configuration file",
		Long: `With this schema, an editor completes and explains the keys, and finds wrong names and types.
"regent config check" finds more. The packages have it as /usr/share/regent/cluster.schema.json.`,
		Example: `  regent config schema > cluster.schema.json`,
		RunE:    func(cmd *cobra.Command, _ []string) error { return printf(cmd, "%s", config.JSONSchema()) },
	}
}

// newShare is for the program that makes the packages.
func newShare() *cobra.Command {
	return &cobra.Command{
		Use:    "write-share DIR",
		Hidden: true,
		Short:  "Write the files for /usr/share",
		RunE: func(cmd *cobra.Command, args []string) error {
			files, err := sharedFiles(cmd.Root())
			if err != nil {
				return err
			}
			for name, content := range files {
				path := filepath.Join(args[0], name)
				if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
					return err
				}
				if err := os.WriteFile(path, content, 0o644); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

// sharedFiles returns the files by their paths below /usr/share.
func sharedFiles(root *cobra.Command) (map[string][]byte, error) {
	var bash, zsh, fish bytes.Buffer
	err := errors.Join(root.GenBashCompletionV2(&bash, true), root.GenZshCompletion(&zsh), root.GenFishCompletion(&fish, true))
	files := map[string][]byte{
		"bash-completion/completions/regent":    bash.Bytes(),
		"zsh/site-functions/_regent":            zsh.Bytes(),
		"fish/vendor_completions.d/regent.fish": fish.Bytes(),
		"regent/cluster.schema.json":            config.JSONSchema(),
		"man/man5/regent.yaml.5.gz":             keysPage().zipped(),
	}
	var add func(*cobra.Command)
	add = func(cmd *cobra.Command) {
		files["man/man1/"+pageName(cmd)+".1.gz"] = commandPage(cmd).zipped()
		for _, sub := range cmd.Commands() {
			if sub.IsAvailableCommand() {
				add(sub)
			}
		}
	}
	add(root)
	return files, err
}

func pageName(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

func commandPage(cmd *cobra.Command) *manPage {
	p := newManPage(pageName(cmd), 1, cmd.Short)
	p.verbatim("SYNOPSIS", cmd.UseLine())
	p.verbatim("DESCRIPTION", cmp.Or(cmd.Long, cmd.Short+"."))
	if cmd.HasAvailableSubCommands() {
		p.heading("COMMANDS")
	}
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() {
			p.item(pageName(sub)+"(1)", sub.Short)
		}
	}
	if cmd.HasAvailableLocalFlags() {
		p.heading("OPTIONS")
	}
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		value, meaning := pflag.UnquoteUsage(f)
		name := strings.TrimSpace("--" + f.Name + " " + value)
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		if !strings.Contains(" false 0 0s [] ", " "+f.DefValue+" ") && f.DefValue != "" {
			meaning += " (default " + f.DefValue + ")"
		}
		if !f.Hidden {
			p.item(name, meaning)
		}
	})
	p.verbatim("EXAMPLES", cmd.Example)
	p.verbatim("SEE ALSO", "regent(1), regent.yaml(5), and the manual in /usr/share/doc/regent/docs")
	return p
}

func keysPage() *manPage {
	p := newManPage("regent.yaml", 5, "the configuration file of regent")
	p.verbatim("DESCRIPTION", `The service reads /etc/regent/cluster.yaml. To change it, run: regent apply FILE
Nested keys have dots here: sync.timeout means sync: {timeout: ...}.
Words in capitals stand for your own names. Durations need a unit, such as 200ms.`)
	p.heading("KEYS")
	for _, k := range config.Keys() {
		if k.Default != "" {
			k.Meaning += " Default: " + k.Default + "."
		}
		p.item(k.Path+": "+k.Value, k.Meaning)
	}
	p.verbatim("SEE ALSO", "regent(1), regent-apply(1), /usr/share/doc/regent/docs/configuration.md")
	return p
}

// manPage is a text for man(7).
type manPage struct{ bytes.Buffer }

func newManPage(name string, section int, purpose string) *manPage {
	p := &manPage{}
	fmt.Fprintf(p, ".\\\" -*- coding: UTF-8 -*-\n.TH %s %d \"\" \"regent %s\"\n.ad l\n.SH NAME\n%s \\- %s\n", strings.ToUpper(name), section, thisVersion().Version, name, purpose)
	return p
}

var roffEscapes = strings.NewReplacer(`\`, `\e`, "-", `\-`, "'", `\(aq`, "`", `\(ga`, "~", `\(ti`, "^", `\(ha`, "\n", "\n\\&")

// roff keeps a text from being read as commands, or as typography.
func roff(text string) string { return `\&` + roffEscapes.Replace(text) }

func (p *manPage) heading(text string) { fmt.Fprintf(p, ".SH %s\n", text) }

func (p *manPage) item(name, meaning string) {
	fmt.Fprintf(p, ".TP\n\\fB%s\\fR\n%s\n", roff(name), roff(meaning))
}

// verbatim keeps the lines of a help text, because it has lists and tables.
func (p *manPage) verbatim(heading, text string) {
	if text != "" {
		p.heading(heading)
		fmt.Fprintf(p, ".nf\n%s\n.fi\n", roff(text))
	}
}

func (p *manPage) zipped() []byte {
	var zipped bytes.Buffer
	w := gzip.NewWriter(&zipped)
	_, _ = p.WriteTo(w) // a write to a buffer can't fail
	_ = w.Close()
	return zipped.Bytes()
}
