package dircopy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/regent/regent/internal/async"
)

// Serve is the holder's end of one Fetch. It changes no file. After an error, the caller must close conn.
func Serve(ctx context.Context, conn io.ReadWriter, sources []Source) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	t := &talk{ctx: ctx, conn: conn}
	stop := async.Start(ctx, func(ctx context.Context) { reportProgress(ctx, t) })
	err := abandonable(ctx, func() error { return answerAll(t, sources) })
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

func answerAll(t *talk, sources []Source) error {
	for {
		kind, body, err := t.receive()
		if err != nil || kind == byeFrame {
			return err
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
		if err := sources[q.Source].answer(t, kind, q.Last); err != nil {
			return err
		}
	}
}

func (s Source) answer(t *talk, kind frameKind, last bool) error {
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
	switch kind {
	case listFrame:
		return s.sendList(t, root, last, summary{TopTime: info.ModTime().UnixNano()})
	case rsyncFrame:
		return s.runDaemon(t, file, last)
	}
	return errBadFrame
}

func (s Source) sendList(t *talk, root dir, last bool, result summary) error {
	err := encode(&stream{talk: t}, func(add func(entry) error) error {
		v, err := topVersion(root)
		if err != nil {
			return err
		}
		v.sum = namesSum()
		if err := add(entry{path: top, theirs: v}); err != nil || s.TopOnly {
			return err
		}
		result.Stirred, err = listFiles(t, root, last, add)
		return err
	})
	if err != nil {
		return err
	}
	if err := t.send(endFrame, nil); err != nil {
		return err
	}
	return sendJSON(t, summaryFrame, result)
}

func listFiles(t *talk, root dir, last bool, add func(entry) error) (stirred bool, err error) {
	mapped := recentMappings()
	files := scanner{advance: t.advance}
	var forYoung, forAll budget
	if last { // only then, because a running Go app loses its locks on each file that this process closes
		forYoung, forAll = youngBudget, sumBudget(root)
	}
	began := time.Now()
	return walk(root, func(f found) error {
		f.traits |= mapped.doubts(f.version, began)
		young := f.ctime > began.UnixNano()-int64(youngAge)
		if young && forYoung.spend(f.version) || forAll.spend(f.version) {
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
	cmd.Env = daemonEnvironment()
	cmd.ExtraFiles = []*os.File{root}
	connect := func(socket *os.File) { cmd.Stdin, cmd.Stdout = socket, socket }
	_, broken := rsync{cmd: cmd, sender: true, urgent: urgent, connect: connect}.run(t) // the standby reports the daemon's errors
	return broken
}
