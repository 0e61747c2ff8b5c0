package dircopy

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Each of the test's own files has this in its name.
const ownMark = "mine"

var (
	quotedText = regexp.MustCompile(`"([^"]*)"`)
	dotsOnly   = regexp.MustCompile(`^[./]*$`)
)

// namesAfter returns the first path of each call that follows a call with this prefix, in a trace of one process.
func namesAfter(trace, prefix string) (calls, names []string) {
	_, rest, _ := strings.Cut(trace, "\n"+prefix)
	_, rest, _ = strings.Cut(rest, "\n")
	for line := range strings.Lines(rest) {
		if match := quotedText.FindStringSubmatch(line); match != nil {
			calls = append(calls, line)
			names = append(names, match[1])
		}
	}
	return calls, names
}

// After its chroot, each path that rsync or one of its libraries looks for lies in the app's data.
func TestRsyncLooksForNothingOfItsOwnInTheData(t *testing.T) {
	if _, err := exec.LookPath("strace"); err != nil || os.Geteuid() != 0 {
		t.Skip("needs root and strace")
	}
	p := newPair(t)
	p.wrapRsync("--server", `[ ! -e $B/env ] || . $B/env; exec strace -qq -ff -s 300 -e trace=%file -o $B/trace $R "$@"`)
	p.sh(`mkdir mine; echo 1 >mine/mine.f; ln mine/mine.f mine.hard; ln -s mine mine.link; mkfifo mine.pipe
		truncate -s 8M mine.holes; chown 1:2 mine.hard; chown 54321:54321 mine.pipe`)
	p.setAttribute("mine", accessACL, acl(1, 54321))
	p.setAttribute("mine.hard", "user.note", make([]byte, 100))
	p.copyExactly()
	p.sh(`echo export RSYNC_CHECKSUM_LIST=md5 >"$B/env"`) // from OpenSSL; a peer may know no other
	p.sh(`chmod 600 mine.hard; echo 2 >mine.vanishes`)
	p.onFrame = func(kind frameKind) {
		if kind == rsyncFrame {
			p.sh(`rm -f mine.vanishes`) // rsync logs that, with the time
		}
	}
	p.copyExactly()
	_ = p.ask("--copy-links", "owner::data/mine", ".") // so it does with a refusal

	traces, _ := filepath.Glob(p.base + "/trace.*")
	checked := 0
	for _, path := range traces {
		trace, err := os.ReadFile(path)
		p.must(err)
		calls, names := namesAfter(string(trace), "chroot(")
		for i, name := range names {
			checked++
			if !strings.Contains(name, ownMark) && !dotsOnly.MatchString(name) {
				t.Errorf("in the data, rsync calls %s", calls[i])
			}
		}
	}
	if checked == 0 {
		t.Error("no rsync has used a chroot")
	}
}

// Whoever opens a pipe waits for ever.
func TestNoFileInTheDataConfiguresRsync(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.sh(`mkdir -p etc/ssl usr/lib/ssl usr/share/zoneinfo proc/sys/crypto
		mkfifo etc/localtime etc/passwd etc/group etc/nsswitch.conf etc/popt .popt .rsync-filter .cvsignore
		mkfifo etc/ssl/openssl.cnf usr/lib/ssl/openssl.cnf usr/share/zoneinfo/UTC0 proc/sys/crypto/fips_enabled`)
	p.copyExactly()
}

func TestNoProgramIsSearchedInTheStage(t *testing.T) {
	t.Setenv("PATH", ".::bin:/opt/bin")
	if got := searchPath(); got != "/opt/bin:/usr/bin:/bin" {
		t.Errorf("rsync looks for programs in %s", got)
	}
}
