package storage

// Which files have come with a package, and which directories belong to the package of a unit?

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
)

// PackageFiles is what the package managers say about the paths outside /usr, in which services keep their data.
type PackageFiles struct {
	version string              // changes with each installation
	has     map[string]bool     // by the path
	paths   map[string][]string // by the package
	ofUnit  map[string]string   // the package, by the name of a unit's file
}

// Has reports whether a package has brought a file.
func (p *PackageFiles) Has(path string) bool { return p.has[path] }

// BesideUnit returns the paths of the package that has brought a unit's file.
func (p *PackageFiles) BesideUnit(file string) []string {
	if strings.HasPrefix(file, "/etc/") { // the admin has written it
		return nil
	}
	return p.paths[p.ofUnit[filepath.Base(file)]]
}

var lastPackageFiles struct {
	sync.Mutex
	*PackageFiles
}

// ReadPackageFiles reads the lists again only after an installation. It blocks if a disk hangs.
func ReadPackageFiles() *PackageFiles {
	lastPackageFiles.Lock()
	defer lastPackageFiles.Unlock()
	version := machinePackages.version()
	if last := lastPackageFiles.PackageFiles; last == nil || last.version != version {
		lastPackageFiles.PackageFiles = machinePackages.files(version)
	}
	return lastPackageFiles.PackageFiles
}

func (p packages) version() (version string) {
	paths := []string{p.dpkgInfo}
	for _, dir := range p.rpmDirs {
		for _, name := range rpmDatabases {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			version += fmt.Sprint(info.ModTime().UnixNano(), " ")
		}
	}
	return version
}

func (p packages) files(version string) *PackageFiles {
	all := &PackageFiles{version, map[string]bool{}, map[string][]string{}, map[string]string{}}
	p.list(context.Background(), byPackage, func(pkg string, path []byte) {
		isProgram := bytes.HasPrefix(path, []byte("/usr/")) || bytes.HasPrefix(path, []byte("/lib"))
		if !isProgram {
			file := string(path)
			all.has[file] = true
			all.paths[pkg] = append(all.paths[pkg], file)
		} else if _, unit, isUnit := bytes.Cut(path, []byte("/systemd/system/")); isUnit {
			all.ofUnit[string(unit)] = pkg
		}
	})
	return all
}
