package apps

// How is a configuration file replaced?

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/policy/applying"
	"github.com/regent/regent/policy/config"
)

// readRegular reads a file for config.Load. It refuses a pipe or a device, which might block.
func readRegular(path string) ([]byte, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	return ReadConfigFile(path)
}

// ReadConfigFile reads at most one byte more than config.Load accepts.
func ReadConfigFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return io.ReadAll(io.LimitReader(f, config.SizeMax+1))
}

// configFile is a file that exists. Its successor and its backup get its owner, group and mode, because it may have secrets.
type configFile struct {
	path string // absolute, and without symbolic links: a link stays a link
	info fs.FileInfo
}

func findConfigFile(name string) (f configFile, err error) {
	if f.path, err = filepath.Abs(name); err == nil {
		f.path, err = filepath.EvalSymlinks(f.path)
	}
	if err == nil {
		f.info, err = os.Stat(f.path)
	}
	return f, err
}

// try returns why this content could not replace the file.
func (f configFile) try(content []byte) error {
	if info, err := os.Lstat(f.path + applying.BackupSuffix); err == nil && info.IsDir() {
		return fmt.Errorf("%s%s is a directory", f.path, applying.BackupSuffix)
	}
	draft, err := disk.NewDraft(f.path, content, disk.Options{Like: f.info})
	if e, failed := errors.AsType[*fs.PathError](err); failed { // the name of the draft would only confuse
		return fmt.Errorf("%s a file in %s: %w", e.Op, filepath.Dir(f.path), e.Err)
	}
	if err != nil {
		return err
	}
	return draft.Discard()
}

// put writes the file, or its backup. After a crash, either the old or the new content is there.
func (f configFile) put(suffix string, content []byte) error {
	return disk.Write(f.path+suffix, content, disk.Options{Like: f.info})
}
