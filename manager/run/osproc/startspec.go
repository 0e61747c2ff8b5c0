package osproc

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/regent/regent/manager/run"
)

// startSpec is a command with everything that one start needs.
type startSpec struct {
	path string // of the program, absolute
	args []string
	env  []string
	dir  string
	ids  []int // user and groups to change to, as in identity; empty: no change
}

// Check returns an error if the user, the working directory, the program or its interpreter is
// missing now.
func (c Command) Check() error {
	id, err := c.User.lookup()
	if err != nil {
		return err
	}
	spec, err := newStartSpec(c, run.Start{}, nil, id)
	if err != nil {
		return err
	}
	f, err := os.Open(spec.path)
	if err != nil {
		return nil // a program need not be readable
	}
	defer func() { _ = f.Close() }()
	head, _ := io.ReadAll(io.LimitReader(f, 256))
	if m := interpreter.FindSubmatch(head); m != nil {
		if _, err := os.Stat(string(m[1])); err != nil {
			return fmt.Errorf("the interpreter of %q: %w", spec.path, err)
		}
	}
	return nil
}

var interpreter = regexp.MustCompile(`^#! *(/[^ \t\n]+)`)

// newStartSpec adds what the start needs to the command. It checks what it can before a process
// exists, so that usual mistakes give clear errors.
func newStartSpec(c Command, s run.Start, own map[string]string, id identity) (startSpec, error) {
	if len(c.Args) == 0 || c.Args[0] == "" {
		return startSpec{}, ErrNoCommand
	}
	if err := checkDir(c.Dir); err != nil {
		return startSpec{}, fmt.Errorf("working directory: %w", err)
	}
	spec := startSpec{args: c.Args, dir: c.Dir, env: environment(append(os.Environ(), id.env...), c, s, own)}
	if os.Geteuid() == 0 {
		spec.ids = id.ids
	}
	for _, text := range slices.Concat(spec.args, spec.env) {
		if strings.Contains(text, "\x00") { // system calls can't pass a zero byte
			return startSpec{}, fmt.Errorf("command: %q has a zero byte: %w", text, syscall.EINVAL)
		}
	}
	var err error
	if spec.path, err = lookPath(c.Args[0], c.Dir, variable(spec.env, "PATH")); err != nil {
		return startSpec{}, fmt.Errorf("command: %w", err)
	}
	return spec, nil
}

func checkDir(dir string) error {
	if dir == "" {
		return nil
	}
	info, err := os.Stat(dir)
	if err == nil && !info.IsDir() {
		err = &os.PathError{Op: "open", Path: dir, Err: syscall.ENOTDIR}
	}
	return err
}
