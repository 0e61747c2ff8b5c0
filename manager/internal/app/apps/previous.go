package apps

// Which file was applied before? The file itself can't tell, because users edit it in place. So a copy of the last
// applied file stays beside it, and becomes the backup when the node takes another one.

import (
	"bytes"
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
)

// sideFiles are the files beside a configuration file, by their suffixes. nil: there is no such file.
type sideFiles map[string][]byte

func (f configFile) readSide(suffix string) []byte {
	content, _ := readRegular(f.path + suffix) // there may be none
	return content
}

func (f configFile) readSides() sideFiles {
	all := sideFiles{}
	for _, suffix := range []string{applying.BackupSuffix, applying.AppliedSuffix, applying.EditedSuffix} {
		all[suffix] = f.readSide(suffix)
	}
	return all
}

func (f configFile) restoreSides(all sideFiles) error {
	var errs []error
	for suffix, content := range all {
		switch {
		case bytes.Equal(content, f.readSide(suffix)):
		case content == nil:
			errs = append(errs, os.Remove(f.path+suffix))
		default:
			errs = append(errs, f.put(suffix, content))
		}
	}
	return errors.Join(errs...)
}

// editedFile returns the path of the node's file if it differs from the one that was applied last. Otherwise it returns "".
func (r *Reloader) editedFile() string {
	path, _ := async.Within(context.Background(), time.Second, func() string {
		for _, name := range r.Agent.Config().Files() {
			if f, err := findConfigFile(name); err == nil && f.isEdited() {
				return f.path
			}
		}
		return ""
	})
	return path
}

func (f configFile) isEdited() bool {
	last := f.readSide(applying.AppliedSuffix)
	return last != nil && !bytes.Equal(last, f.readSide(""))
}

// markApplied notes the content that the node takes. It can be repeated, also after a crash between its two writes.
func (f configFile) markApplied(content []byte) error {
	last := f.readSide(applying.AppliedSuffix)
	if bytes.Equal(last, content) {
		return nil
	}
	if last != nil {
		if err := f.put(applying.BackupSuffix, last); err != nil {
			return err
		}
	}
	return f.put(applying.AppliedSuffix, content)
}

// replace installs the new content. An edit that nobody has applied is set aside.
func (p replacement) replace() (err error) {
	if !bytes.Equal(p.old, p.new) {
		if last := p.sides[applying.AppliedSuffix]; last == nil {
			err = p.put(applying.AppliedSuffix, p.old)
		} else if !bytes.Equal(last, p.old) {
			err = p.put(applying.EditedSuffix, p.old)
		}
		if err == nil {
			err = p.put("", p.new)
		}
	}
	if err != nil {
		return err
	}
	return p.markApplied(p.new)
}

// noteBoot counts the file of this boot as applied once the node is up. A file that ends the boot is no way back.
func (r *Reloader) noteBoot(ctx context.Context) {
	booted := r.Agent.Config()
	for st := range r.Agent.Statuses(ctx) {
		if st.Phase == machine.PhaseUp && (st.Session != "" || r.Hidden) {
			if r.Agent.Config() == booted {
				r.noteInUse(r.Booted)
			}
			return
		}
	}
}

// noteInUse counts the file with remote_apply as applied, if it still has the settings of c.
func (r *Reloader) noteInUse(c *config.Config) {
	if r.ReadConfig == nil || len(c.Files()) == 0 {
		return
	}
	err := samehost.AwaitDisk(time.Second, func() error {
		r.reception.filing.Lock()
		defer r.reception.filing.Unlock()
		if !c.RemoteApply {
			for _, name := range c.Files() {
				if f, err := findConfigFile(name); err == nil {
					_ = os.Remove(f.path + applying.AppliedSuffix) // it would get outdated; usually there is none
				}
			}
			return nil
		}
		contents := map[string][]byte{}
		present, err := r.loads.again(c, func(name string) (_ []byte, err error) {
			contents[name], err = readRegular(name)
			return contents[name], err
		})
		if err != nil || !present.RemoteApply || !r.sameSettings(present, c) {
			return nil // somebody has changed the files meanwhile
		}
		f, err := findConfigFile(present.RemoteApplyFile())
		if err != nil {
			return err
		}
		return f.markApplied(contents[present.RemoteApplyFile()])
	})
	if err != nil && !errors.Is(err, fs.ErrPermission) { // regent apply reports that one
		r.Runners.Log.Warn("this node can't keep its configuration file for the way back", "err", err)
	}
}

func (r *Reloader) sameSettings(a, b *config.Config) bool {
	return maps.Equal(r.ownSettings(a), r.ownSettings(b)) && policy.SameSpecs(a.Specs, b.Specs)
}
