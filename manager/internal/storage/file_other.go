//go:build !linux

package storage

import (
	"io/fs"
	"os"
	"time"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/policy/appdata"
)

func deviceOf(fs.FileInfo) uint64 { return 0 }

func identify(*os.File) appdata.FileID { return appdata.FileID{} }

func changeTime(info fs.FileInfo) time.Time { return info.ModTime() }

func (*opened) pin() *os.File { return nil }

func (*opened) hasMoved(*os.File) bool { return false }

func (*opened) isRemote() bool { return false }

func giveToOwner(*os.File, fs.FileInfo) {}

func orAsOwner(_ fs.FileInfo, access func() error) error { return access() }

func checkWritable(string) error { return nil }

func syncDir(root *os.Root) error { return disk.SyncDir(root.Name()) }
