package compose

// Where do the copies find a volume while the project's files are broken? Those files may be part of the copies themselves.

import (
	"context"
	"encoding/json"
	"net/url"
	"os"
	"path/filepath"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/policy/config"
)

// CopiedVolume is a Volume that remembers its directory, also across a restart of the node.
type CopiedVolume struct {
	app    App
	volume *Volume
	note   string      // the file with the lastDir
	runs   func() bool // the project has processes on this machine
}

// lastDir is where a volume was found last.
type lastDir struct{ File, VolumeDir, Dir string }

func lastDirsOf(name string) string { return filepath.Join(ledgersDir, name+".dirs") }

// CopiedVolume returns a finder. A fixed one serves an instance, and so believes only the files.
func (p App) CopiedVolume(name config.Storage, fixed bool) *CopiedVolume {
	note := filepath.Join(lastDirsOf(p.name), url.PathEscape(string(name)))
	return &CopiedVolume{app: p, volume: p.Volume(name, fixed), note: note, runs: p.hasProcesses}
}

// Dir is like Volume.Dir. The last directory holds while the project runs here, and while the files lead to no other one.
// A lost .env, for example, may give the project another name, whose volumes don't exist.
func (c *CopiedVolume) Dir(ctx context.Context) (string, error) {
	last := c.last()
	mayUseLast := last != "" && !c.volume.fixed
	if mayUseLast && c.runs() {
		return last, nil
	}
	dir, err := c.volume.Dir(ctx)
	isFound := err == nil && exists(dir)
	if !isFound && mayUseLast {
		return last, nil
	}
	if isFound && dir != last {
		_ = c.remember(dir) // the next look tries again
	}
	return dir, err
}

// Make creates the volume that the files name, if it is missing. So a standby follows a volume that has got a new name.
func (c *CopiedVolume) Make(ctx context.Context) error {
	dir, err := c.volume.Dir(ctx)
	if err == nil && exists(dir) || err != nil && c.last() != "" {
		return nil
	}
	if err := c.app.MakeVolume(ctx, c.volume.name); err != nil {
		return err
	}
	c.volume.forget()
	return nil
}

func exists(dir string) bool { return dir != "" && !disk.Missing(dir) }

// last returns "" if the directory is gone, or if the app has become another project.
func (c *CopiedVolume) last() string {
	var noted lastDir
	_, err := disk.ReadJSON(c.note, &noted)
	if err != nil || noted.File != c.app.spec.File || noted.VolumeDir != c.app.spec.VolumeDir || !exists(noted.Dir) {
		return ""
	}
	return noted.Dir
}

func (c *CopiedVolume) remember(dir string) error {
	text, _ := json.Marshal(lastDir{c.app.spec.File, c.app.spec.VolumeDir, dir}) // texts can always be encoded
	if err := os.MkdirAll(filepath.Dir(c.note), 0o755); err != nil {
		return err
	}
	return disk.Replace(c.note, text)
}
