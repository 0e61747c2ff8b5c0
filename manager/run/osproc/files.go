package osproc

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/regent/regent/manager/run"
)

// NATS has a command's connection data for the cluster's NATS. Creds, CA, Cert and Key are paths of
// files.
type NATS struct {
	URL                  string // servers, separated by commas
	Inbox                string // prefix of the subjects for replies
	Creds, CA, Cert, Key string
}

// startFiles are the variables and files for the command of one start. The node removes the files
// when the command has ended.
type startFiles struct {
	vars map[string]string
	dir  string // empty: there are no files
}

func (r *Runner) makeFiles(s run.Start, id identity) (*startFiles, error) {
	f := &startFiles{vars: map[string]string{}}
	if r.NATS == nil {
		return f, nil
	}
	if err := f.fill(r, s, id); err != nil {
		f.remove()
		return nil, err
	}
	return f, nil
}

func (f *startFiles) fill(r *Runner, s run.Start, id identity) error {
	var err error
	if f.dir, err = os.MkdirTemp(r.Files, "start-"); err == nil { // mode 0700
		f.dir, err = filepath.Abs(f.dir)
	}
	if err != nil {
		return fmt.Errorf("files of the start: %w", err)
	}
	n, err := r.NATS(s, f.dir)
	if err == nil {
		err = id.own(f.dir)
	}
	if err != nil {
		return err
	}
	f.vars[envNATSURL], f.vars[envNATSInbox] = n.URL, n.Inbox
	f.vars[envNATSCreds], f.vars[envNATSCA] = n.Creds, n.CA
	f.vars[envNATSCert], f.vars[envNATSKey] = n.Cert, n.Key
	return nil
}

func (f *startFiles) remove() {
	if f.dir != "" {
		_ = os.RemoveAll(f.dir) // the node removes the rest when it starts again
	}
}
