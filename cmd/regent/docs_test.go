package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

// Every command line in the documents and in the help uses an existing command with valid flags and
// arguments.
func TestTypedCommandsParse(t *testing.T) {
	lines := typedInHelp(newRoot())
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md", "examples/*/*"} {
		files, err := filepath.Glob(filepath.Join("../..", pattern))
		if err != nil || len(files) == 0 {
			t.Fatalf("no documents %s (%v)", pattern, err)
		}
		for _, file := range files {
			if info, err := os.Stat(file); err == nil && (info.IsDir() || info.Size() > 1<<20) {
				continue // somebody has built the example
			}
			src, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			lines = append(lines, typedIn(file, string(src))...)
		}
	}
	for _, l := range lines {
		if err := l.parse(); err != nil {
			t.Errorf("%s: %s: %v", l.where, l.text, err)
		}
	}
	if len(lines) < 400 {
		t.Errorf("found only %d command lines: the test looks for the wrong thing", len(lines))
	}
}

// This test guards TestTypedCommandsParse, which would be useless if its parser accepted everything.
func TestDocsCheckRejectsInvalidCommands(t *testing.T) {
	for _, text := range []string{
		"regent statsu", "regent cookie crads", "regent stop myapp --everywhere", "regent permit myapp",
		"regent erl -sname", "regent nodes --json two many", "regent status     on one screen (--witch)",
		"regent frobnicate --nonsense", "regent run job ./job", "regent pause --for soon", "regent drain", "regent help statsu",
	} {
		if err := (typed{text: text}).parse(); err == nil {
			t.Errorf("%s: nothing is found wrong", text)
		}
	}
}

func TestDocsCheckFindsCommandsEverywhere(t *testing.T) {
	const wrong = "regent status --nonsense"
	finds := func(file, text string) {
		t.Helper()
		if !slices.ContainsFunc(typedIn(file, text), func(l typed) bool { return l.parse() != nil }) {
			t.Errorf("%q: nothing is found wrong", text)
		}
	}
	for _, before := range []string{
		"", "$ ", "a$ sudo ", "sudo -u app ", "regent invite | ssh b sudo ", "regent apps; ", "true && ", "x=$(", "NO_COLOR=1 ", "bin/",
		"ExecStart=/usr/bin/", "*/5 * * * * root ", "sudo systemd-run --scope -p Delegate=yes ", "To see it, run: ",
	} {
		for _, form := range []string{"```\n%s\n```\n", "1. Type:\n\n   ```\n   %s\n   ```\n", "Type `%s`.", "| a | `%s` |"} {
			finds("page.md", fmt.Sprintf(form, before+wrong))
		}
		finds("example.sh", before+wrong)
	}
	finds("page.md", "Type `regent status\n--nonsense`.")
	finds("page.md", "```\nregent status \\\n  --nonsense\n```\n")
	finds("example.yaml", "# Type:\n#   "+wrong)
	finds("Dockerfile", `ENTRYPOINT ["regent", "status", "--nonsense"]`)
}

// typed is a command line found in the documentation.
type typed struct {
	where, text string
	inline      bool // quoted within a sentence, where the arguments may be left out
}

// A command begins a line, or follows a prompt, an operator of the shell, a hint, the times of a crontab, or an indent in a comment.
// Wrappers such as sudo, with their flags, and a path may come before "regent".
const (
	commandStart = `(?:^|\$ |[|;&] |\$\(|((?:[Rr]un|See): )|^ *Exec\w+=|\* (?:root )?|^(?:#|%+)  |^ENTRYPOINT )[ \t]*`
	wrappers     = `(?:(?:sudo|exec|env|nohup|systemd-run|ssh \S+|-u \S+|-\S+|\w+=\S*) )*(?:[\w./]*/)?`
)

var (
	fencedBlock  = regexp.MustCompile("(?ms)^ *```[a-z]*\n(.*?)^ *```$")
	inlineSpan   = regexp.MustCompile("`([^`]+)`")
	commandLine  = regexp.MustCompile(`(?m)` + commandStart + wrappers + `(regent) \S`)
	continuation = regexp.MustCompile(`\\\n\s*`)
	longFlag     = regexp.MustCompile(`--([a-z-]+)`)
)

// typedIn returns the commands in the code of a page, or anywhere in another file.
func typedIn(where, text string) (lines []typed) {
	if filepath.Ext(where) != ".md" {
		return commandLines(where, strings.NewReplacer(`["`, "", `", "`, " ", `"]`, "").Replace(text))
	}
	for _, block := range fencedBlock.FindAllStringSubmatch(text, -1) {
		lines = append(lines, commandLines(where, block[1])...)
	}
	for _, m := range inlineSpan.FindAllStringSubmatch(fencedBlock.ReplaceAllString(text, ""), -1) {
		for _, l := range commandLines(where, strings.Join(strings.Fields(m[1]), " ")) {
			lines = append(lines, typed{where, l.text, true})
		}
	}
	return lines
}

func typedInHelp(cmd *cobra.Command) []typed {
	lines := commandLines("help of "+cmd.CommandPath(), cmd.Example)
	for _, sub := range cmd.Commands() {
		lines = append(lines, typedInHelp(sub)...)
	}
	return lines
}

func commandLines(where, text string) (lines []typed) {
	text = continuation.ReplaceAllString(text, "")
	for _, at := range commandLine.FindAllStringSubmatchIndex(text, -1) {
		line, _, _ := strings.Cut(text[at[4]:], "\n")
		if isHint := at[2] >= 0; isHint {
			line, _, _ = strings.Cut(line, ". ")
		}
		lines = append(lines, typed{where, line, false})
	}
	return lines
}

// parse parses the command line as regent would, but runs nothing. Text after two spaces is a
// description, which may mention more flags.
func (l typed) parse() error {
	text, remark, _ := strings.Cut(l.text, "  ")
	text, _, _ = strings.Cut(text, " >") // drop a shell redirection
	args := words(text)[1:]
	if len(args) > 0 && args[0] == "help" { // cobra adds that command only when it runs
		args = append(args[1:], "--help")
	}
	cmd, rest, err := newRoot().Find(args)
	if err != nil {
		return err
	}
	cmd.InitDefaultHelpFlag()
	if cmd.DisableFlagParsing {
		if _, err := parseErl(rest); err != nil {
			return err
		}
		return nil
	}
	if l.inline {
		rest = withSampleValues(cmd, rest)
	}
	if err := cmd.ParseFlags(rest); err != nil {
		return err
	}
	for _, m := range longFlag.FindAllStringSubmatch(remark, -1) {
		if cmd.Flag(m[1]) == nil {
			return fmt.Errorf("unknown flag %s", m[0])
		}
	}
	args = cmd.Flags().Args()
	switch {
	case cmd.HasSubCommands() && len(args) > 0:
		return fmt.Errorf("unknown command %q", args[0])
	case l.inline && len(args) == 0 || help(cmd):
		return nil
	case cmd.Name() == "run" && !l.inline && (cmd.ArgsLenAtDash() != 1 || len(args) < 2):
		return errors.New("want NAME -- COMMAND")
	}
	if err := cmd.ValidateArgs(args); err != nil {
		return err
	}
	return cmd.ValidateRequiredFlags()
}

// withSampleValues completes a command in a sentence, which may write DUR for a duration, or end with the bare name of a flag.
func withSampleValues(cmd *cobra.Command, args []string) []string {
	for i, arg := range args {
		if arg == "DUR" {
			args[i] = "1s"
		}
		if f := cmd.Flag(strings.TrimPrefix(arg, "--")); i == len(args)-1 && f != nil && arg == "--"+f.Name {
			args[i] += "=" + f.DefValue
		}
	}
	return args
}

func help(cmd *cobra.Command) bool {
	asked, err := cmd.Flags().GetBool("help")
	return err == nil && asked
}

// words splits a line like a shell, and stops at the end of the first command.
func words(text string) (list []string) {
	word := regexp.MustCompile(`"[^"]*"|'[^']*'|[^\s;)]+|[;)]`)
	for _, w := range word.FindAllString(text, -1) {
		if slices.Contains([]string{"#", "|", `\|`, "||", "&&", ";", ")", "<", ">", "&", "..."}, w) {
			break
		}
		list = append(list, strings.Trim(w, `"'`))
	}
	return list
}
