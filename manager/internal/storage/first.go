package storage

// What does this node have before the app's first stamp? appdata.Rivals compares the results.

import (
	"context"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/appdata/trap"
)

// These limits keep a count at about a second on a cold disk.
const (
	firstFilesMax = 10_000
	firstReadMax  = 16 << 20 // bytes of all files. For the others, the time of change stands for the content
	smallFileMax  = 256 << 10
)

// FirstContent describes the directories of an app. The result is empty once they or the record have a stamp. It may hang.
func (st *Stamper) FirstContent(ctx context.Context, app policy.App, data Data) appdata.Content {
	if stored, _ := st.Watched(app); len(stored.Dirs) > 0 || stored.Accepted != "" { // without the record, the start has the last word
		return appdata.Content{}
	}
	count := counter{content: appdata.Content{Known: true}}
	for _, d := range data.Dirs {
		o := d.open(ctx, app)
		isShared := o.root != nil && o.isRemote()
		o.close()
		switch {
		case o.Stamp != (appdata.Stamp{}):
			return appdata.Content{}
		case o.root != nil && !isShared && !d.Late:
			count.add(ctx, d, o.path, trap.OriginOf(o.path, data.HasPackagedUnit, disk.Owner(o.info)))
		}
	}
	return count.content
}

type counter struct {
	content appdata.Content
	read    int64
}

func (c *counter) add(ctx context.Context, d Dir, top string, origin trap.Origin) {
	part := map[trap.Origin]*appdata.Part{trap.ByAdmin: &c.content.Own, trap.ByPackage: &c.content.Service, trap.InEtc: &c.content.Settings}[origin]
	_ = fs.WalkDir(os.DirFS(top), ".", func(name string, entry fs.DirEntry, err error) error { // it skips what it can't read
		switch {
		case err != nil || name == ".":
			return nil
		case ctx.Err() != nil || c.content.Files == firstFilesMax:
			c.content.More = true
			return fs.SkipAll
		case !appdata.IsData(entry.Name()) || d.Except.LeavesOut(name, entry.IsDir()):
			return skip(entry)
		}
		info, err := entry.Info()
		if err != nil || !info.Mode().IsRegular() {
			return nil
		}
		c.content.Files++
		c.content.Bytes += info.Size()
		c.content.Changed = max(c.content.Changed, policy.TimeOf(info.ModTime()))
		file := trap.File{Path: name, Size: info.Size(), Mode: info.Mode(), Changed: info.ModTime()}
		text := c.contentOf(filepath.Join(top, name), info)
		if !origin.Counts(file, text) {
			return nil
		}
		if text == nil {
			text = fmt.Append(nil, info.Size(), info.ModTime().Unix())
		}
		part.Bytes += info.Size()
		if info.Size() >= appdata.PageSize {
			part.Pages++
		}
		part.Sum = crc32.Update(part.Sum, crc32.IEEETable, append([]byte(name), text...))
		c.content.HasState = c.content.HasState || origin == trap.ByAdmin && !file.IsInstalled()
		return nil
	})
}

func skip(entry fs.DirEntry) error {
	if entry.IsDir() {
		return fs.SkipDir
	}
	return nil
}

// contentOf returns nil for a large file. It opens no database, because that would free the locks of a program in Go.
func (c *counter) contentOf(path string, info fs.FileInfo) []byte {
	if info.Size() > smallFileMax || c.read >= firstReadMax || trap.IsDatabase(path) {
		return nil
	}
	c.read += info.Size()
	return ReadBeginning(path, smallFileMax)
}

// ReadBeginning returns nil if it can't read a file of an app. The app may have put a pipe in its place.
func ReadBeginning(path string, size int64) []byte {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	defer func() { _ = f.Close() }()
	content, err := readIfRegular(f, size)
	if err != nil {
		return nil
	}
	return content
}

// firstLook keeps the Content of an app between two looks, and keeps an outdated one from the state machine.
type firstLook struct {
	mu      sync.Mutex
	era     int // counts the calls of LookAgain
	content appdata.Content
	until   time.Time
}

// LookAgain says that the app's unit has stopped, and may have written its files only now. Until the next look has
// ended, the other nodes know nothing of this one's files, and wait.
func (c *Copier) LookAgain() {
	c.first.mu.Lock()
	defer c.first.mu.Unlock()
	c.first.era++
	c.first.until = time.Time{}
	if c.first.content.Known {
		c.node.Checked(c.app, appdata.Report{State: appdata.Pending})
	}
	c.wake()
}

func (f *firstLook) currentEra() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.era
}

// unlessOutdated calls tell() if no LookAgain has come since the look began.
func (f *firstLook) unlessOutdated(era int, tell func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if era == f.era {
		tell()
	}
}

// get calls count() less often the more files it has found.
func (f *firstLook) get(era int, count func() appdata.Content) appdata.Content {
	f.mu.Lock()
	content, isFresh := f.content, time.Now().Before(f.until)
	f.mu.Unlock()
	if isFresh {
		return content
	}
	content = count()
	f.unlessOutdated(era, func() {
		f.content = content
		f.until = time.Now().Add(time.Duration(content.Files) * 3 * time.Millisecond)
	})
	return content
}

// forget is for an app whose data has a stamp, or whose directories have changed.
func (f *firstLook) forget() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.content, f.until = appdata.Content{}, time.Time{}
}
