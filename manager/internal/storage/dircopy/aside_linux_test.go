package dircopy

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/kit/scope"
)

func TestFilesFromBeforeTheFirstCopyAreSetAside(t *testing.T) {
	scope.Slow(t)
	t.Parallel()
	p := newPair(t)
	p.sh(`echo 1 | tee same newer differs dir; ln -s same link; mkdir "$B/b"; cp -a . "$T"; mkdir file; cd "$T"
		touch newer; echo 2 >differs; touch -r "$S/differs" differs; rm dir; mkdir dir empty lost+found
		echo 3 | tee dir/f file lost+found/f .regent-stamp-web .regent-stamp-other`)
	p.request.Targets[0].Unique = true
	p.copyExactly("differs=2", "dir/f=3", "file=3")
	p.sh(`cd "$T"; ls lost+found/f .regent-stamp-other`)
	p.copyExactly()
}

func TestChangesOnAStandbyAreSetAsideAndRepaired(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.sh(`mkdir d; echo 1 | tee edited hidden deleted mode routine late d/f`)
	p.copy()
	p.sh(`echo 4 >routine; cd "$T"; echo 2 | tee edited hidden new; touch -r "$S/hidden" hidden; rm deleted; chmod 700 mode d .`)
	p.copyExactly("edited=2", "hidden=2", "new=2")

	p.sh(`rm -r d; echo 2 >late`)
	f, err := p.fetch()
	p.must(err)
	p.sh(`cd "$T"; echo 3 | tee late d/late`)
	p.must(p.commit(f, "stamp"))
	p.copyExactly("d/late=3", "late=3")

	p.sh(`rm -r "$T"`)
	p.copyExactly()
}

func TestAFormerOwnerSetsAsideOnlyWhatCameAfterItsStamp(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.sh(`echo 1 | tee a b`)
	p.copy()
	p.must(p.keeper.Settle(t.Context()))
	p.sh(`cd "$T"; echo 2 | tee a c; echo final >.regent-stamp-web`)
	p.request.Targets[0].OwnStamp = true
	p.sh(`echo 3 | tee a b; echo 4 >"$T/deployed"`)
	_, err := p.fetch() // changes ctimes
	p.must(err)
	p.restart()
	p.copyExactly("deployed=4")

	p.must(p.keeper.Settle(t.Context())) // the app does not start
	p.request.Targets[0].OwnStamp = false
	p.sh(`rm a; echo 5 >b`)
	p.copyExactly()
}

func TestADamagedRecordLosesNothing(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.sh(`echo 1 | tee a b`)
	p.copy()
	p.sh(`echo 2 >"$T/a"; truncate -s 9 "$B"/state/web/*.record`)
	p.copyExactly("a=2")
}

func TestTheStampOfAUsersOwnCopyCoversNoFile(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.sh(`mkdir -p "$T"; echo 1 >"$T/only-here"`)
	p.sh(`echo 2 | tee f .regent-stamp-web; cp -a . "$T"`)
	p.copyExactly("only-here=1")
}

func TestADirectoryThatWasMovedInAfterTheStampIsSetAside(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.sh(`mkdir -p "$T" "$B/photos/old"; echo 1 | tee "$B/photos/old/f" "$B/photos/z" "$T/routine"`)
	p.sh(`echo final >"$T/.regent-stamp-web"`)
	p.sh(`mv "$B/photos" "$T"`)
	p.request.Targets[0].OwnStamp = true
	p.copyExactly("photos/old/f=1", "photos/z=1")
}

func TestAStampThatHasNotReachedTheNextOwnerCoversNoFile(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.sh(`mkdir -p "$T"; echo 1 >"$T/routine"`)
	until := policy.TimeOf(time.Now()).Add(time.Millisecond)
	p.sh(`sleep 0.05; echo 2 >"$T/input"; echo idle >"$T/.regent-stamp-web"`) // the clock of files lags by a tick
	p.request.Targets[0].OwnStamp, p.request.Targets[0].Until = true, until
	p.copyExactly("input=2")
}

func TestCopyingBackWhatWasSetAsideKeepsTheDirectories(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.sh(`mkdir -p html/deep gone; echo 1 | tee html/deep/f gone/f; chmod 751 .; chmod 755 html; chmod 2770 html/deep gone
		[ "$(id -u)" != 0 ] || chown 33:33 . html/deep`)
	p.copy()
	const list = `stat -c '%n %a %u:%g' . html html/deep gone`
	before := p.sh(list)
	p.sh(`rm -r gone; cd "$T"; echo 2 | tee html/deep/f gone/f`)
	p.copy()
	if after := p.sh(`cp -a '` + p.asidePaths()[0] + `'/. .; ` + list); after != before {
		p.Errorf("the directories are now\n%s\nand were\n%s", after, before)
	}
	p.expectAside("gone/f=2", "html/deep/f=2")
}
