package dircopy

import (
	"bytes"
	"context"
	"encoding/binary"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/policy/appdata"
)

// engine is the kind of database that a file belongs to.
type engine byte

const (
	noEngine engine = iota
	sqlite
	postgres
	mariadb
	lmdb
	bbolt
)

var engineNames = map[engine]string{sqlite: "SQLite", postgres: "PostgreSQL", mariadb: "MariaDB", lmdb: "LMDB", bbolt: "bbolt"}

const (
	sqliteHeader = "SQLite format 3\x00"
	lmdbMagic    = 0xBEEFC0DE
	bboltMagic   = 0xED0CDAED
	headerSize   = 20 // bytes
)

func engineOf(f found, header func(found) string) engine {
	switch {
	case !f.isRegular():
		return noEngine
	case f.name == "PG_VERSION" || f.name == "pg_control":
		return postgres
	case f.name == "ibdata1" || f.name == "aria_log_control" || f.name == "ib_logfile0":
		return mariadb
	case f.size > 0 && f.size%512 == 0: // it consists of whole pages
		return engineByHeader(header(f))
	case strings.HasSuffix(f.name, ".mdb"): // with MDB_WRITEMAP, it has the size that the app has chosen
		return engineByHeader(header(f))
	}
	return noEngine
}

func engineByHeader(header string) engine {
	hasMagic := func(offset int, magic uint32) bool {
		return len(header) == headerSize && binary.NativeEndian.Uint32([]byte(header[offset:])) == magic
	}
	switch {
	case strings.HasPrefix(header, sqliteHeader):
		return sqlite
	case hasMagic(16, lmdbMagic) || hasMagic(12, lmdbMagic): // the header of a page is shorter on 32 bits
		return lmdb
	case hasMagic(16, bboltMagic):
		return bbolt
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
	var header [headerSize]byte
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
	cmd := exec.Command("head", "-c", strconv.Itoa(headerSize), procPath(3))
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
func FindDatabase(ctx context.Context, path string, except appdata.Except) (Database, error) {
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
	_, err = walk(root, skipping(except), func(f found) error {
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
