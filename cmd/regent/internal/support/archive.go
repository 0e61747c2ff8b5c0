// Package support (not for users) packs the archive of "regent report", and keeps secrets out of it.
package support

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

const directory = "regent-report/"

// LeftOut says what no report contains.
const LeftOut = `Left out, because they may hold secrets:
  - the cookie, keys, credentials, and passwords in URLs
  - the arguments of commands, and the values of env, args and application_env
  - the output and the error texts of apps, also in the status and in events
  - the logs of the nodes
The report has the names of nodes, hosts, apps, users and programs, and addresses and paths.
`

// Archive collects the files of a report. Its methods may be called from any goroutine.
type Archive struct {
	Secrets []string // texts to remove wherever they appear

	mu      sync.Mutex
	files   map[string]string
	missing []string
}

func (a *Archive) clean(text string) string {
	text = loginInURL.ReplaceAllLiteralString(text, "://"+Removed+"@")
	for _, secret := range a.Secrets {
		text = strings.ReplaceAll(text, secret, Removed)
	}
	return text
}

// Add adds a file.
func (a *Archive) Add(name, text string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.files == nil {
		a.files = map[string]string{}
	}
	a.files[name] = a.clean(text)
}

// AddJSON adds a file with a value as JSON.
func (a *Archive) AddJSON(name string, v any) {
	if text, err := json.MarshalIndent(v, "", "  "); err != nil {
		a.Lacks(name, err)
	} else {
		a.Add(name, string(text)+"\n")
	}
}

// Lacks notes why a part of the report is missing.
func (a *Archive) Lacks(what string, why error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.missing = append(a.missing, a.clean(what+": "+strings.Join(strings.Fields(why.Error()), " ")))
}

// Summary says what is missing and what is left out.
func (a *Archive) Summary() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.missing) == 0 {
		return LeftOut
	}
	return "Missing:\n  - " + strings.Join(slices.Sorted(slices.Values(a.missing)), "\n  - ") + "\n" + LeftOut
}

// Pack returns the archive as a .tar.gz with one directory.
func (a *Archive) Pack(cluster string, now time.Time) ([]byte, error) {
	a.Add("README.txt", fmt.Sprintf("A report on the regent cluster %s, made at %s. Read doctor.txt first.\n\n%s", cluster, now.UTC().Format(time.RFC3339), a.Summary()))
	a.mu.Lock()
	defer a.mu.Unlock()
	var packed bytes.Buffer
	zip := gzip.NewWriter(&packed)
	w := tar.NewWriter(zip)
	for _, name := range slices.Sorted(maps.Keys(a.files)) {
		text := a.files[name]
		if err := w.WriteHeader(&tar.Header{Name: directory + name, Mode: 0o600, Size: int64(len(text)), ModTime: now.Truncate(time.Second)}); err != nil {
			return nil, err
		}
		if _, err := w.Write([]byte(text)); err != nil {
			return nil, err
		}
	}
	err := errors.Join(w.Close(), zip.Close())
	return packed.Bytes(), err
}

// IsReport reports whether Pack has made this data.
func IsReport(data io.Reader) bool {
	zip, err := gzip.NewReader(data)
	if err != nil {
		return false
	}
	first, err := tar.NewReader(zip).Next()
	return err == nil && first.Name == directory+"README.txt"
}
