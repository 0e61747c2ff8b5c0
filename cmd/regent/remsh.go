package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/regent/regent/bus/proc"
	"github.com/regent/regent/policy/node"
)

func newRemsh() *cobra.Command {
	var t talk
	cmd := &cobra.Command{
		Use:   "remsh NODE",
		Short: "A prompt for the functions of a node",
		Long: `Reads commands and runs them on a node, until you enter exit:

  NAME [ARG...]         run a function and print what it returns
  spawn NAME [ARG...]   start a function and print its PID
  send NAME MSG         send a message to a process by its name

The arguments are those of "regent rpc". Put a word with spaces into single quotes. At a
terminal, the arrow keys show earlier lines, and Tab completes names.`,
		Example: `  regent remsh node2@lxw`,
		Args:    arguments(false, "NODE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return t.with(cmd, args[0], func(ctx context.Context, s *talker, n node.Name) error {
				if err := s.Connect(ctx, n); err != nil {
					return err
				}
				sh := shell{s: s, node: n, out: cmd.OutOrStdout(), errOut: cmd.ErrOrStderr()}
				return sh.run(ctx, cmd.InOrStdin())
			})
		},
	}
	t.bind(cmd)
	return cmd
}

// shell runs command lines on a node.
type shell struct {
	s           *talker
	node        node.Name
	out, errOut io.Writer
}

// run reads lines from a terminal, with editing, or from another input.
func (sh *shell) run(ctx context.Context, in io.Reader) error {
	if f, ok := in.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		return sh.interactive(ctx, f)
	}
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, lineMax)
	for lines.Scan() {
		if sh.line(ctx, lines.Text()) {
			return nil
		}
	}
	return failed("read", lines.Err())
}

const lineMax = 1 << 20 // bytes

// interactive shows the prompt. At the end it restores the terminal.
func (sh *shell) interactive(ctx context.Context, f *os.File) error {
	old, err := term.MakeRaw(int(f.Fd()))
	if err != nil {
		return failed("terminal", err)
	}
	defer func() { _ = term.Restore(int(f.Fd()), old) }() // if this fails, nothing else can help
	t := term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{f, sh.out}, "("+string(sh.node)+")> ")
	if w, h, err := term.GetSize(int(f.Fd())); err == nil && w > 0 {
		if err := t.SetSize(w, h); err != nil {
			return failed("terminal", err)
		}
	}
	t.AutoCompleteCallback = sh.complete(ctx)
	sh.out, sh.errOut = t, t
	for {
		line, err := t.ReadLine()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return failed("read", err)
		}
		if sh.line(ctx, line) {
			return nil
		}
	}
}

// line runs one line. Errors are printed and don't end the shell. last: the user wants to leave.
func (sh *shell) line(ctx context.Context, line string) (last bool) {
	words, err := splitLine(line)
	switch {
	case err == nil && len(words) == 0:
		return false
	case err == nil && slices.Contains([]string{"exit", "quit"}, words[0]):
		return true
	case err == nil:
		err = sh.do(ctx, words)
	}
	if err != nil {
		fmt.Fprintln(sh.errOut, "regent:", oneLine(err.Error()))
	}
	return false
}

// shellHelp is the output of the command help.
const shellHelp = `NAME [ARG...]         run a function and print what it returns
spawn NAME [ARG...]   start a function and print its PID
send NAME MSG         send a message to a process by its name
functions             the functions of this node
exit                  leave`

func (sh *shell) do(ctx context.Context, words []string) error {
	switch verb, rest := words[0], words[1:]; {
	case verb == "help":
		return printLine(sh.out, "%s", shellHelp)
	case verb == "spawn" && len(rest) > 0:
		pid, err := sh.s.Spawn(ctx, sh.node, rest[0], argumentOf(rest[1:]))
		if err != nil {
			return err
		}
		return printLine(sh.out, "%s", pid)
	case verb == "send" && len(rest) == 2:
		return sh.s.sendTo(ctx, proc.Name{Name: rest[0], Node: sh.node}, argumentOf(rest[1:]))
	case verb == "spawn":
		return errors.New("expected spawn NAME [ARG...]")
	case verb == "send":
		return errors.New("expected send NAME MSG")
	default:
		result, err := proc.Apply[proc.Payload](ctx, sh.s, sh.node, verb, argumentOf(rest))
		if err != nil {
			return err
		}
		return printPayload(sh.out, result)
	}
}

// complete completes names of functions: in the first word, and after spawn.
func (sh *shell) complete(ctx context.Context) func(line string, pos int, key rune) (string, int, bool) {
	return func(line string, pos int, key rune) (string, int, bool) {
		if key != '\t' {
			return "", 0, false
		}
		before := line[:pos]
		start := strings.LastIndex(before, " ") + 1
		names, err := proc.Apply[[]string](ctx, sh.s, sh.node, proc.FunctionNames, nil)
		switch first := strings.TrimSpace(before[:start]); {
		case err != nil:
			return "", 0, false
		case first == "":
			names = append(names, "spawn", "send", "help", "exit")
		case first != "spawn":
			return "", 0, false
		}
		found := extend(before[start:], names)
		return before[:start] + found + line[pos:], start + len(found), true
	}
}

// extend returns the longest common beginning of all names that begin with s. If there is only one
// such name, a space follows.
func extend(s string, names []string) string {
	names = slices.DeleteFunc(slices.Clone(names), func(n string) bool { return !strings.HasPrefix(n, s) })
	if len(names) == 0 {
		return s
	}
	common := names[0]
	for _, n := range names[1:] {
		for !strings.HasPrefix(n, common) {
			common = common[:len(common)-1]
		}
	}
	if len(names) == 1 {
		common += " "
	}
	return common
}

// splitLine splits a line at its spaces. A word in single quotes is taken as it is. A word in
// double quotes is a JSON string, and keeps its quotes.
func splitLine(line string) (words []string, err error) {
	for line = strings.TrimSpace(line); line != ""; line = strings.TrimSpace(line) {
		end := strings.IndexByte(line, ' ')
		switch line[0] {
		case '\'':
			end = strings.IndexByte(line[1:], '\'') + 2
			if end == 1 {
				return nil, errors.New("a quote is not closed")
			}
			words, line = append(words, line[1:end-1]), line[end:]
			continue
		case '"':
			end = jsonStringEnd(line)
			if end < 0 {
				return nil, errors.New("a quote is not closed")
			}
		}
		if end < 0 {
			end = len(line)
		}
		words, line = append(words, line[:end]), line[end:]
	}
	return words, nil
}

// jsonStringEnd returns the index after the JSON string at the start of s, or -1 if the string has
// no end.
func jsonStringEnd(s string) int {
	for i := 1; i < len(s); i++ {
		switch s[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return -1
}
