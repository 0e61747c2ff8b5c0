package dircopy

// Has rsync failed, and why? Each end judges its own rsync, and the copy fails if one of them has failed.

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/lazy"
)

const (
	exitPartial  = 23
	exitVanished = 24

	// partialSummary is all that the client says about an error of the daemon.
	partialSummary = "rsync error: some files/attrs were not transferred"
)

var (
	workPrefix    = lazy.Compile(`"/[^"]*\.copy-[0-9a-f]{16}/(` + stageName + "|" + twinName + `)/`)
	setsAttribute = lazy.Compile(`^rsync: (\[\w+\] )?(rsync_xal_set|copy_xattrs|set_acl): `)
	namedFile     = lazy.Compile(`set_acl: \w+\((.*), \w+\): |"(.*?)"(?:[ ,:]|$)`)

	// The reserve keeps the disk from being full, so ENOSPC is about the room for one file's attributes.
	errLargeAttribute = errors.New("its extended attributes or its ACL are too large for this file system: ext4 holds 4 kB. " +
		"Remove some on the owner, with setfattr -x or setfacl -b")
	errOddAttribute = errors.New("this file system can't store one of its extended attributes, or its ACL. " +
		"Remove that attribute on the owner, or use ext4, XFS or Btrfs here")
	errTwoQuotas = errors.New("this hard link joins two project quotas of this machine. Remove one quota here, or the link on the owner")
	errLongLink  = errors.New("this link is too long for this file system: XFS holds 1023 bytes. Shorten it on the owner")
)

func fileIn(line string) string {
	match := namedFile.FindStringSubmatch(line)
	if match == nil {
		return ""
	}
	return cmp.Or(match[1], match[2])
}

// complaints reads the standard error of rsync.
type complaints struct {
	sender bool

	line    []byte
	cause   string // the first line that matters
	file    string // that it names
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
		whole := workPrefix.ReplaceAllString(string(c.line), `"`)
		line := shortLine(whole)
		c.line = c.line[:0]
		if strings.HasPrefix(line, partialSummary) || c.sender && isCausedByApp(line) {
			c.excused = true
		} else {
			c.cause, c.file = line, fileIn(whole)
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
	case c.file == "":
	case setsAttribute.MatchString(c.cause) && endsWith(c.cause, unix.ENOSPC, unix.E2BIG, unix.ERANGE):
		return about(c.file, errLargeAttribute)
	case setsAttribute.MatchString(c.cause) && endsWith(c.cause, unix.ENOTSUP):
		return about(c.file, errOddAttribute)
	case strings.Contains(c.cause, `symlink "`) && endsWith(c.cause, unix.ENAMETOOLONG):
		return about(c.file, errLongLink)
	case strings.Contains(c.cause, `link "`) && endsWith(c.cause, unix.EXDEV):
		return about(c.file, errTwoQuotas)
	}
	for _, full := range []unix.Errno{unix.ENOSPC, unix.EDQUOT} {
		if endsWith(c.cause, full) {
			return fmt.Errorf("%w: the disk or the quota of %s is full", ErrFull, quote(cmp.Or(c.file, top)))
		}
	}
	return errors.New("rsync: " + strings.TrimPrefix(c.cause, "rsync: "))
}

// blamesPeer reports whether only the other end knows the cause.
func (c *complaints) blamesPeer() bool {
	texts := []string{"connection unexpectedly closed", "did not see server greeting", "failed verification"}
	return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(c.cause, text) })
}
