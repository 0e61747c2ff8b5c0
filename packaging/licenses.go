package main

import (
	"bytes"
	"debug/buildinfo"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"regexp"
	"strings"
)

var licenseName = regexp.MustCompile(`(?i)^(licen[sc]e|copying|notice|patents)(-[\w-]+)?(\.md|\.txt)?$`)

func licensesFile() string { return *binary + ".licenses" }

// writeLicenses collects regent's licence, and those of all modules that are linked into the program.
func writeLicenses() error {
	program, err := buildinfo.ReadFile(*binary)
	if err != nil {
		return err
	}
	own, err := os.ReadFile("LICENSE")
	if err != nil {
		return err
	}
	text := bytes.NewBuffer(own)
	// Distributions move the LICENSE of Go out of GOROOT.
	fmt.Fprintf(text, "\nThe licence above is that of regent. The program also contains the modules below.\n"+
		"It contains the runtime and the standard library of %s, which have the same licence as golang.org/x/sys.\n", program.GoVersion)
	list := exec.Command("go", "list", "-m", "-f", "{{.Path}} {{.Version}}\t{{.Dir}}")
	for _, module := range program.Deps {
		list.Args = append(list.Args, module.Path)
	}
	list.Stderr = os.Stderr
	modules, err := list.Output()
	if err != nil {
		return fmt.Errorf("go list: %w", err)
	}
	for line := range strings.Lines(string(modules)) {
		module, dir, _ := strings.Cut(strings.TrimSpace(line), "\t")
		before := text.Len()
		if err := copyLicenses(text, module, os.DirFS(dir)); err != nil {
			return fmt.Errorf("%s: %w. Run: go mod download", module, err)
		} else if text.Len() == before {
			return fmt.Errorf("%s has no licence: no file in %s matches %s", module, dir, licenseName)
		}
	}
	return os.WriteFile(licensesFile(), text.Bytes(), 0o644)
}

// copyLicenses also looks into subdirectories, because modules keep the code of others there.
func copyLicenses(w io.Writer, module string, files fs.FS) error {
	return fs.WalkDir(files, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !licenseName.MatchString(d.Name()) {
			return err
		}
		text, err := fs.ReadFile(files, path)
		if err == nil {
			_, err = fmt.Fprintf(w, "\n======== %s: %s\n\n%s", module, path, text)
		}
		return err
	})
}
