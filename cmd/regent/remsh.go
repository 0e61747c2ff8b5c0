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
	"github.com/regent/regent/internal/lazy"
)

const shellHelp = `NAME [ARG...]         run a function and print what it returns
spawn NAME [ARG...]   start a function and print its PID
send NAME MSG         send a message to a process by its name
functions             list the functions of the node
exit                  leave
`

func newRemsh() *cobra.Command {
	return messageCommand((*partner).shell, &cobra.Command{
		Use:   "remsh NODE",
		Short: "Open a prompt that runs functions on a node",
		Long: "Reads these commands and runs them on a node:\n\n" + shellHelp + `
The arguments are those of "regent rpc". Put a word with spaces into single quotes. At a
terminal, the arrow keys show earlier lines, and Tab completes names.`,
		Example: `  regent remsh regent@b`,
	})
}

func (r *partner) shell(ctx context.Context, _ []string) error {
	if err := r.system.Connect(ctx, r.node); err != nil {
		return err
	}
	if f, ok := r.in.(*os.File); ok && term.IsTerminal(int(f.Fd())) {
		return r.prompt(ctx, int(f.Fd()))
	}
	lines := bufio.NewScanner(r.in)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() && r.runLine(ctx, lines.Text()) {
	}
	return lines.Err()
}

// prompt reads lines from a terminal, with history and completion.
func (r *partner) prompt(ctx context.Context, fd int) error {
	old, err := term.MakeRaw(fd)
	if err != nil {
		return err
	}
	defer func() { _ = term.Restore(fd, old) }() // there is no way to recover from an error here
	t := term.NewTerminal(struct {
		io.Reader
		io.Writer
	}{r.in, r.out}, "("+string(r.node)+")> ")
	if w, h, err := term.GetSize(fd); err == nil && w > 0 {
		_ = t.SetSize(w, h) // it can fail only when it has to redraw a line
	}
	t.AutoCompleteCallback = r.complete(ctx)
	r.out, r.errOut = t, t
	for {
		line, err := t.ReadLine()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil || !r.runLine(ctx, line) {
			return err
		}
	}
}

// runLine returns false if the user wants to leave. It prints errors, which don't end the shell.
func (r *partner) runLine(ctx context.Context, line string) bool {
	words, err := splitLine(line)
	switch {
	case len(words) == 0:
	case words[0] == "exit", words[0] == "quit":
		return false
	case words[0] == "help":
		fmt.Fprint(r.out, shellHelp)
	case words[0] == "spawn" && len(words) < 2:
		err = errors.New("expected spawn NAME [ARG...]")
	case words[0] == "spawn":
		err = r.spawn(ctx, words[1:])
	case words[0] == "send" && len(words) != 3:
		err = errors.New("expected send NAME MSG")
	case words[0] == "send":
		err = r.send(ctx, words[1:])
	default:
		err = r.rpc(ctx, words)
	}
	if err != nil {
		fmt.Fprintln(r.errOut, "regent:", oneLine(err.Error()))
	}
	return true
}

// complete completes names of functions: in the first word, and after spawn.
func (r *partner) complete(ctx context.Context) func(line string, pos int, key rune) (string, int, bool) {
	return func(line string, pos int, key rune) (string, int, bool) {
		if key != '\t' {
			return "", 0, false
		}
		before := line[:pos]
		start := strings.LastIndex(before, " ") + 1
		names, err := proc.Apply[[]string](ctx, r.system, r.node, proc.FunctionNames, nil)
		switch first := strings.TrimSpace(before[:start]); {
		case err != nil:
			return "", 0, false
		case first == "":
			names = append(names, "spawn", "send", "help", "exit")
		case first != "spawn":
			return "", 0, false
		}
		found := completePrefix(before[start:], names)
		return before[:start] + found + line[pos:], start + len(found), true
	}
}

// completePrefix returns the longest common beginning of all names that begin with s. If there is only one
// such name, a space follows.
func completePrefix(s string, names []string) string {
	names = slices.DeleteFunc(slices.Clone(names), func(n string) bool { return !strings.HasPrefix(n, s) })
	if len(names) == 0 {
		return s
	}
	common, last := slices.Min(names), slices.Max(names)
	for !strings.HasPrefix(last, common) {
		common = common[:len(common)-1]
	}
	if len(names) == 1 {
		common += " "
	}
	return common
}

// firstWord matches a word in single quotes, a JSON string, or a word without a leading quote.
var firstWord = lazy.Compile(`^(?:'([^']*)'|("(?:[^"\\]|\\.)*"|[^'"][^ ]*))`)

// splitLine splits a line at its spaces. It removes single quotes, but a JSON string keeps its
// double quotes.
func splitLine(line string) (words []string, err error) {
	for line = strings.TrimSpace(line); line != ""; {
		m := firstWord.FindStringSubmatch(line)
		if m == nil {
			return nil, errors.New("a quote is not closed")
		}
		words, line = append(words, m[1]+m[2]), strings.TrimSpace(line[len(m[0]):])
	}
	return words, nil
}
