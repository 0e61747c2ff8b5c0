package dircopy

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/appdata"
)

// Serve is the holder's end of one Fetch. It changes no data. After an error, the caller must close conn.
func Serve(ctx context.Context, conn io.ReadWriter, sources []Source, camera *Camera) error {
	return serve(ctx, conn, sources, camera, &sharedSearch)
}

// Abort tells Serve why a Fetch has failed. A standby reports that itself, but the user of a restore sits at the other end.
func Abort(conn io.ReadWriter, why error) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second) // the other end may be writing too
	defer cancel()
	t := &talk{ctx: ctx, conn: conn}
	return t.send(abortFrame, []byte(shortLine(why.Error())))
}

func serve(ctx context.Context, conn io.ReadWriter, sources []Source, camera *Camera, search *mappingSearch) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	t := &talk{ctx: ctx, conn: conn, search: search}
	stop := async.Start(ctx, func(ctx context.Context) { reportProgress(ctx, t) })
	err := abandonable(ctx, func() error { return answerAll(t, sources, camera) })
	limit := time.AfterFunc(patience, cancel)
	defer limit.Stop()
	stop()
	if err != nil {
		_ = t.send(failureFrame, []byte(shortLine(err.Error()))) // the connection may be what has failed
		return err
	}
	return t.send(byeFrame, nil)
}

func reportProgress(ctx context.Context, t *talk) {
	for last := int64(0); async.Sleep(ctx, time.Second); {
		if now := t.steps.Load(); now != last {
			last = now
			_ = t.send(busyFrame, nil) // the next answer fails too
		}
	}
}

func answerAll(t *talk, sources []Source, camera *Camera) error {
	var taken *instant
	defer func() { taken.release() }()
	defer t.reader.close()
	for {
		kind, body, err := t.receive()
		if err != nil || kind == byeFrame {
			return err
		}
		if kind == instantFrame && taken == nil {
			if taken, err = answerWish(t, body, sources, camera); err != nil {
				return err
			}
			continue
		}
		var q question
		if json.Unmarshal(body, &q) != nil || q.Source < 0 || q.Source >= q.Sources {
			return errBadFrame
		}
		if q.Sources != len(sources) {
			return fmt.Errorf("the app has %d directories, but %d on the standby. Give both the same configuration", len(sources), q.Sources)
		}
		if err := Check(); err != nil {
			return err
		}
		if q.Instant && (taken == nil || taken.At == 0) {
			return errBadFrame
		}
		t.reader.isLast = q.Last
		if err := sources[q.Source].answer(t, kind, q, taken, camera); err != nil {
			return err
		}
	}
}

func answerWish(t *talk, body []byte, sources []Source, camera *Camera) (*instant, error) {
	var wish Wish
	if json.Unmarshal(body, &wish) != nil {
		return nil, errBadFrame
	}
	taken, err := camera.get(t, wish)
	if err == nil && taken.hasOtherPatterns(sources) { // the key has changed since a shared instant
		taken.release()
		camera.epoch.Add(1)
		taken, err = camera.get(t, wish)
	}
	if err != nil {
		return nil, err
	}
	for _, s := range sources {
		if taken.At != 0 && taken.lists[s.Path] == nil && !s.TopOnly {
			return taken, about(s.Path, errors.New("it has appeared after the instant"))
		}
	}
	if taken.hasOtherPatterns(sources) {
		return taken, errors.New("copy_except has changed during the copy")
	}
	taken.Why = appdata.Shorten(taken.Why)
	return taken, sendJSON(t, instantFrame, taken.Verdict)
}

// hasOtherPatterns guards the standby, which removes each file that neither the list nor its patterns have.
func (i *instant) hasOtherPatterns(sources []Source) bool {
	return i.At != 0 && slices.ContainsFunc(sources, func(s Source) bool {
		list := i.lists[s.Path]
		return list != nil && !list.except.Equal(s.Except)
	})
}

func (s Source) answer(t *talk, kind frameKind, q question, taken *instant, camera *Camera) error {
	last := q.Last
	root, err := resolve(s.Path, false)
	if err != nil {
		return about(s.Path, err)
	}
	file := os.NewFile(uintptr(root), s.Path)
	defer release(file)
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if s.Seen != nil && !os.SameFile(s.Seen, info) {
		return about(s.Path, errors.New("another directory has taken its place"))
	}
	isInstant := q.Instant && !s.TopOnly
	switch {
	case kind == listFrame && isInstant:
		return s.sendListing(t, root, q.known, taken.lists[s.Path])
	case kind == listFrame:
		return s.sendList(t, root, q, summary{TopTime: info.ModTime().UnixNano(), Key: ownKey[:]})
	case kind == rsyncFrame && isInstant:
		return s.sendShadow(t, taken.shadows.of[s.Path])
	case kind == rsyncFrame:
		return s.runDaemon(t, file, last)
	case kind == patchFrame:
		return s.sendPatch(t, root, q, taken, camera)
	case kind == checkFrame && q.Instant:
		return s.check(t, root, camera)
	}
	return errBadFrame
}

func (s Source) sendListing(t *talk, root dir, k known, list *listing) error {
	if v, err := root.stat(""); err != nil || v.inode != list.inode {
		return about(s.Path, errors.New("another directory has taken its place"))
	}
	if err := encode(&stream{talk: t}, k.shorten(decode(bytes.NewReader(list.entries)))); err != nil {
		return err
	}
	if err := t.send(endFrame, nil); err != nil {
		return err
	}
	return sendJSON(t, summaryFrame, summary{TopTime: list.topTime, Key: ownKey[:]})
}

func (s Source) sendShadow(t *talk, from *shadow) error {
	root, err := from.root.file(treeName)
	if err != nil {
		return fmt.Errorf("can't open the shadow of %s: %w", quote(s.Path), err)
	}
	defer release(root)
	return s.runDaemon(t, root, false)
}

// check tells the standby whether the quiet files that it has fetched from the data are still as at the instant.
func (s Source) check(t *talk, root dir, camera *Camera) error {
	data := tree{root: root}
	defer data.close()
	var result summary
	fetched := &stream{talk: t}
	err := decode(fetched)(func(e entry) error {
		now, err := data.stat(e.path)
		if err == nil && !now.sameData(e.theirs) {
			result.Moved = quote(filepath.Join(s.Path, e.path))
			camera.noteMoved(movedFile{inodeOf{s.Path, now.inode}, e.path})
		}
		if err != nil {
			return about(e.path, err)
		}
		return t.advance()
	})
	if err != nil {
		return err
	}
	if _, err := io.Copy(io.Discard, fetched); err != nil {
		return err
	}
	return sendJSON(t, summaryFrame, result)
}

func (s Source) sendList(t *talk, root dir, q question, result summary) error {
	list := func(add func(entry) error) error {
		v, err := topVersion(root)
		if err != nil {
			return err
		}
		v.sum = namesSum()
		if err := add(entry{path: top, theirs: v}); err != nil || s.TopOnly {
			return err
		}
		result.Stirred, err = s.listFiles(t, root, q, add)
		return err
	}
	if err := encode(&stream{talk: t}, q.shorten(list)); err != nil {
		return err
	}
	if err := t.send(endFrame, nil); err != nil {
		return err
	}
	return sendJSON(t, summaryFrame, result)
}

func (s Source) listFiles(t *talk, root dir, q question, add func(entry) error) (stirred bool, err error) {
	mapped := t.search.recent()
	files := scanner{advance: t.advance}
	var forYoung, forAll budget
	if q.Last { // only then, because a running Go app loses its locks on each file that this process closes
		forYoung, forAll = youngBudget, sumBudget(root)
	}
	// Only an instant looks for direct I/O, and only root sees all mappings.
	mayMissWrites := s.NoInstants || os.Geteuid() != 0
	began := time.Now()
	return walk(root, skipping(s.Except), func(f found) error {
		f.traits |= mapped.doubts(f, began)
		young := f.ctime > began.UnixNano()-int64(youngAge)
		isPatched := f.mayBePatched() // the sums of its blocks say the same, and more
		switch {
		case isPatched && (young && mayMissWrites && forYoung.spend(f.data()) || forAll.spend(f.data())):
			f.traits |= restless
		case isPatched || !f.isRegular() || f.holes() > holesMax:
		case young && forYoung.spend(f.size) || forAll.spend(f.size):
			f.sum, _ = files.sum(f.in, f.name) // a wrong sum leaves the file and its error to rsync
		}
		if err := t.advance(); err != nil {
			return err
		}
		return add(entry{path: f.path, theirs: f.version})
	})
}

// writeConfig returns the path of a new file. rsync 3.5 reads no file without a name. Memory comes first, because the
// holder's disk may be full.
func writeConfig(text string) (path string, err error) {
	for _, place := range []string{"/dev/shm", "/run", os.TempDir()} {
		var f *os.File
		if f, err = os.CreateTemp(place, "regent-rsyncd-*.conf"); err != nil {
			continue
		}
		_, err = f.WriteString(text)
		release(f)
		if err == nil {
			return f.Name(), nil
		}
		_ = os.Remove(f.Name())
	}
	return "", err
}

func (s Source) runDaemon(t *talk, root *os.File, urgent bool) error {
	config, err := writeConfig(daemonConfig(s))
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(config) }()
	cmd := exec.Command("rsync", "--server", "--daemon", "--config="+config, ".")
	cmd.Dir = "/"
	cmd.Env = append(daemonEnvironment(), "NAMES="+s.Names)
	cmd.ExtraFiles = []*os.File{root}
	connect := func(socket *os.File) { cmd.Stdin, cmd.Stdout = socket, socket }
	_, broken := rsync{cmd: cmd, sender: true, urgent: urgent, connect: connect}.run(t) // the standby reports the daemon's errors
	return broken
}
