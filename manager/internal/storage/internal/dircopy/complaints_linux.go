package dircopy

// Has rsync failed, and why? Each end judges its own rsync, and the copy fails if one of them has failed.

import (
	"bytes"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	exitPartial  = 23
	exitVanished = 24

	// partialSummary is all that the client says about an error of the daemon.
	partialSummary = "rsync error: some files/attrs were not transferred"
)

// complaints reads the standard error of rsync.
type complaints struct {
	sender bool

	line    []byte
	cause   string // the first line that matters
	excused bool   // another line accounts for exitPartial
}

func (c *complaints) Write(p []byte) (int, error) {
	for piece := range bytes.Lines(p) {
		if c.cause != "" || len(c.line) > 64<<10 {
			break
		}
		c.line = append(c.line, piece...)
		if !bytes.HasSuffix(piece, []byte("\n")) {
			break
		}
		line := shortLine(string(c.line))
		c.line = c.line[:0]
		if strings.HasPrefix(line, partialSummary) || c.sender && isCausedByApp(line) {
			c.excused = true
		} else {
			c.cause = line
		}
	}
	return len(p), nil
}

// isCausedByApp reports whether a file has vanished or shrunk. The standby notices the first, and rsync repeats the second.
func isCausedByApp(line string) bool {
	if strings.HasPrefix(line, "file has vanished: ") || strings.HasPrefix(line, "directory has vanished: ") {
		return true
	}
	if strings.HasPrefix(line, "failed to re-read xattr ") { // the line before it has the cause
		return true
	}
	return endsWith(line, unix.ENOENT, unix.ENOTDIR, unix.ELOOP, unix.ENODATA)
}

func endsWith(line string, codes ...unix.Errno) bool {
	return slices.ContainsFunc(codes, func(code unix.Errno) bool { return strings.HasSuffix(line, fmt.Sprintf(" (%d)", int(code))) })
}

// explain turns the end of rsync into nil, or into an error of one line.
func (c *complaints) explain(err error) error {
	code := -1
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		code = exit.ExitCode()
	}
	switch {
	case err == nil || code == exitVanished:
		return nil
	case code == exitPartial && c.excused && c.cause == "":
		return nil
	case c.cause == "":
		return fmt.Errorf("rsync: %w", err)
	case endsWith(c.cause, unix.ENOSPC):
		return unix.ENOSPC
	case endsWith(c.cause, unix.EDQUOT):
		return unix.EDQUOT
	}
	return errors.New("rsync: " + strings.TrimPrefix(c.cause, "rsync: "))
}

// blamesPeer reports whether only the other end knows the cause.
func (c *complaints) blamesPeer() bool {
	texts := []string{"connection unexpectedly closed", "did not see server greeting", "failed verification"}
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(c.cause, text) })
}
