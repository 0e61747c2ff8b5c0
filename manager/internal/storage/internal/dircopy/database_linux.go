package dircopy

import (
	"bytes"
	"context"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/disk"
)

// engine is the kind of database that a file belongs to.
type engine byte

const (
	noEngine engine = iota
	sqlite
	postgres
	mariadb
)

var engineNames = map[engine]string{sqlite: "SQLite", postgres: "PostgreSQL", mariadb: "MariaDB"}

const sqliteHeader = "SQLite format 3\x00"

func engineOf(f found, header func(found) string) engine {
	switch {
	case !f.isRegular():
		return noEngine
	case f.name == "PG_VERSION" || f.name == "pg_control":
		return postgres
	case f.name == "ibdata1" || f.name == "aria_log_control" || f.name == "ib_logfile0":
		return mariadb
	case f.size > 0 && f.size%512 == 0 && header(f) == sqliteHeader: // it consists of whole pages
		return sqlite
	}
	return noEngine
}

// readHeader returns the first bytes of a file, or nothing.
func readHeader(f found) string {
	fd, err := f.in.open(f.name, unix.O_NONBLOCK|unix.O_NOCTTY)
	if err != nil {
		return ""
	}
	defer func() { _ = unix.Close(fd) }()
	var header [len(sqliteHeader)]byte
	n, _ := unix.Read(fd, header[:])
	return string(header[:max(n, 0)])
}

// readHeaderInChild is for a file that a Go app has open. If this process closed it, the app would lose its locks.
func readHeaderInChild(ctx context.Context, f found) string {
	fd, err := f.in.open(f.name, unix.O_PATH)
	if err != nil {
		return ""
	}
	file := os.NewFile(uintptr(fd), f.name)
	defer release(file)
	var header bytes.Buffer
	cmd := exec.Command("head", "-c", strconv.Itoa(len(sqliteHeader)), procPath(3))
	cmd.ExtraFiles, cmd.Stdout = []*os.File{file}, &header
	if run(ctx, cmd) != nil {
		return ""
	}
	return header.String()
}

func openInodes() map[int64]bool {
	inodes := map[int64]bool{}
	paths, _ := filepath.Glob("/proc/self/fd/*") // the pattern is valid
	for _, path := range paths {
		inodes[int64(disk.Inode(path))] = true
	}
	return inodes
}

// FindDatabase returns the first database in a directory. A missing directory has none.
func FindDatabase(ctx context.Context, path string) (Database, error) {
	root, err := resolve(path, false)
	if err != nil {
		return Database{}, about(path, unlessGone(err))
	}
	defer root.close()
	open := openInodes()
	header := func(f found) string {
		if open[f.inode] {
			return readHeaderInChild(ctx, f)
		}
		return readHeader(f)
	}
	var first Database
	_, err = walk(root, func(f found) error {
		if e := engineOf(f, header); e != noEngine {
			first = Database{engineNames[e], filepath.Join(path, f.path)}
			return fs.SkipAll
		}
		return ctx.Err()
	})
	if err == fs.SkipAll {
		return first, nil
	}
	return first, about(path, err)
}
