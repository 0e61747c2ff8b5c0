package dircopy

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/wait"
)

var errCrash = errors.New("crash")

func (p *pair) crashAfter(steps int) {
	p.keeper.interrupt = func() error {
		steps--
		if steps < 0 {
			return errCrash
		}
		return nil
	}
}

func TestACommitSurvivesACrashAtEachStep(t *testing.T) {
	scope.Slow(t)
	t.Parallel()
	p := newPair(t)
	p.sources = append(p.sources, Source{Path: p.source + "2"})
	p.request.Targets = append(p.request.Targets, Target{Path: p.target + "2"})
	p.sh(`mkdir "$S"2 d ro was-dir; echo 1 | tee d/f ro/f was-dir/f was-file edited gone "$S"2/f; chmod 555 ro`)
	p.copy()
	p.sh(`rm -r was-* gone; mkdir -p was-file/sub; echo 2 | tee d/f ro/f was-dir was-file/sub/f "$S"2/f; chmod 555 was-file
		cd "$T"; echo 3 | tee edited was-dir/own was-file`)
	old, old2 := p.describe(p.target), p.describe(p.target+"2")
	for steps := 0; disk.Missing(p.keeper.file(journalFile)); steps++ {
		p.must(p.keeper.Recover())
		p.expect(p.target, old)
		p.expect(p.target+"2", old2)
		p.sh(`grep stamp "$T/.regent-stamp-web"`)
		f, err := p.fetch()
		p.must(err)
		p.crashAfter(steps)
		if err := p.commit(f, "new"); !errors.Is(err, errCrash) {
			t.Fatal(err)
		}
		p.restart()
	}
	for steps := 0; ; steps++ {
		p.restart()
		p.crashAfter(steps / 2) // a repeated run has fewer steps before the same place
		err := p.keeper.Recover()
		switch stamp, _ := os.ReadFile(p.target + "/" + stampName); string(stamp) {
		case "stamp":
			p.expect(p.target, old)
		case "new":
			p.expect(p.target, p.describe(p.source))
			p.expect(p.target+"2", p.describe(p.source+"2"))
		}
		if !errors.Is(err, errCrash) {
			p.must(err)
			break
		}
	}
	p.sh(`grep new "$T/.regent-stamp-web"; grep new "$T"2/.regent-stamp-web`)
	p.restart()
	p.expectAside("edited=3", "was-dir/own=3", "was-file=3")
	p.sh(`echo 4 >d/f`)
	p.copyExactly()
}

func TestANewCopyRepairsACommitThatCannotBeCompleted(t *testing.T) {
	scope.Slow(t)
	t.Parallel()
	p := newPair(t)
	p.sh(`echo 1 | tee a b c`)
	f, err := p.fetch()
	p.must(err)
	p.crashAfter(5)
	if err := p.commit(f, "new"); !errors.Is(err, errCrash) {
		t.Fatal(err)
	}
	p.sh(`rm -r "$B"/b/.regent-stamp-*`)
	p.restart()
	if p.keeper.Settle(t.Context()) == nil || !disk.Missing(p.target+"/"+stampName) {
		t.Error("the app could start on half a copy")
	}
	p.copyExactly()
}

func (p *pair) cutAfter(bytes int64) {
	p.Helper()
	p.onBytes = func(received int64, cut func()) {
		if received > bytes {
			cut()
		}
	}
	p.expectFailure("")
	p.onBytes = nil
}

func TestACutCopyIsResumedAndChangesNothing(t *testing.T) {
	scope.Slow(t)
	t.Parallel()
	p := newPair(t)
	p.random("a", 1<<20)
	p.random("b", 7<<20)
	p.cutAfter(6 << 20)
	p.sh(`test -z "$(ls -A "$T")"
		for f in "$B"/b/.regent*/spare/*/*; do touch -r "$f" "$B/time"; echo damage 1<>"$f"; touch -r "$B/time" "$f"; done`)
	p.restart()
	p.copyExactly()
	if p.received > 4<<20 {
		t.Errorf("the rest took %d bytes", p.received)
	}

	old := p.describe(p.target)
	p.sh(`chmod 644 a`)
	_, err := p.fetch()
	p.must(err)
	p.sh(`chmod 600 a`)
	p.random("b", 4<<20)
	p.cutAfter(2 << 20)
	_, err = p.fetch()
	p.must(err)
	p.restart()
	p.must(p.keeper.Settle(t.Context()))
	p.expect(p.target, old)
	p.expectNoWork()
	p.copyExactly()
}

// wrapRsync runs a script in place of the start of rsync, whose first argument matches a pattern. $R is the real one.
func (p *pair) wrapRsync(pattern, script string) {
	path, err := exec.LookPath("rsync")
	p.must(err)
	bin := p.TempDir()
	text := "#!/bin/sh\nR=" + path + " B=" + p.base + "\ncase $1 in " + pattern + ") " + script + ";; esac\nexec $R \"$@\"\n"
	p.must(os.WriteFile(bin+"/rsync", []byte(text), 0o755))
	p.Setenv("PATH", bin+":"+os.Getenv("PATH"))
}

func TestAHangingRsyncFailsTheCopyAndDies(t *testing.T) {
	for _, end := range []string{"--server", "-d*"} {
		t.Run(end[1:2], func(t *testing.T) {
			p := newPair(t)
			p.wrapRsync(end, `echo $$ >$B/new; mv $B/new $B/pid; exec sleep 600`)
			for p.keeper.patience = 200 * time.Millisecond; disk.Missing(p.base + "/pid"); p.keeper.patience *= 2 {
				p.expectFailure("no progress")
			}
			pid := p.sh(`cat "$B/pid"`)
			wait.For(t, "the end of rsync", func() bool { return disk.Missing("/proc/" + pid) })
		})
	}
}

func TestRsyncHasTheLowestPriority(t *testing.T) {
	p := newPair(t)
	p.wrapRsync("--server|-d*", `$R "$@"; echo $(nice) $(cat /proc/$$/oom_score_adj) $(ionice) >>$B/seen; exit`)
	p.copy()
	if got := p.sh(`sort -u "$B/seen"`); got != "19 500 best-effort: prio 7" {
		t.Errorf("got %q", got)
	}
}

func TestOnlyWhatARunningAppCausesIsForgiven(t *testing.T) {
	partial := exec.Command("sh", "-c", "exit 23").Run()
	const gone = "rsync: get_acl: sys_acl_get_file(f): No such file or directory (2)\n"
	for _, c := range []struct {
		sender bool
		text   string
		fails  bool
	}{
		{true, gone, false},
		{true, gone + "failed to re-read xattr security.selinux for f\n", false},
		{true, "rsync: get_xattr_data: Input/output error (5)\nfailed to re-read xattr user.a for f\n", true},
		{false, partialSummary + "\n", false},
		{false, gone + partialSummary + "\n", true},
		{true, "file has vanished: \"f\"\nrsync: read errors mapping \"g\": No data available (61)\n", false},
		{true, gone + "rsync: read errors mapping \"file has vanished: \": Input/output error (5)\n", true},
	} {
		said := complaints{sender: c.sender}
		_, _ = said.Write([]byte(c.text))
		if err := said.explain(partial); (err != nil) != c.fails {
			t.Errorf("%+v: got %v", c, err)
		}
	}
	if new(complaints).explain(partial) == nil {
		t.Error("a silent failure passes")
	}
}

func TestAFileThatRsyncSkipsFailsTheCopy(t *testing.T) {
	p := newPair(t)
	p.sh(`echo 12345 >f`)
	p.wrapRsync("-d*", `set -- --max-size=1 "$@"`)
	p.expectFailure(`"f": rsync does not find`)
}

func TestTheCauseOfAFailureIsTold(t *testing.T) {
	p := newPair(t)
	if os.Geteuid() != 0 {
		p.sh(`echo >secret; chmod 0 secret`)
		p.expectFailure("Permission denied")
	}
	p.wrapRsync("--server", `echo it is broken >&2; exit 1`)
	p.expectFailure("on the owner: rsync: it is broken")
	p.sh(`rm -rf "$S"`)
	p.expectFailure("no such file")
	p.wrapRsync("--version", `echo rsync version 3.1.3 protocol version 31; exit`)
	p.expectFailure("is older")
	t.Run("missing", func(t *testing.T) {
		t.Setenv("PATH", "")
		if err := Check(); !errors.Is(err, ErrNoRsync) || !strings.Contains(err.Error(), "apt install") {
			t.Error(err)
		}
	})
}
