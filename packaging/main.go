// Command packaging packs one compiled regent as a deb, an rpm, a tar.gz and a container image.
// "make package" runs it in the root of the repository. It is a module of its own, so that programs
// that import regent don't get its dependencies.
package main

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/static"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
	"github.com/goreleaser/nfpm/v2"
	_ "github.com/goreleaser/nfpm/v2/deb"
	_ "github.com/goreleaser/nfpm/v2/rpm"
)

var (
	binary  = flag.String("binary", "", "the statically linked program")
	arch    = flag.String("arch", "", "its GOARCH")
	version = flag.String("version", "", "its version, such as v1.2.3")
	out     = flag.String("out", "", "directory for the results")
)

func main() {
	flag.Parse()
	*version = cmp.Or(strings.TrimPrefix(*version, "v"), "0.0.0")
	if err := writeLicenses(); err != nil {
		log.Fatalf("%s: %v", licensesFile(), err)
	}
	if err := writeShare(); err != nil {
		log.Fatalf("%s: %v", shareDir(), err)
	}
	for suffix, write := range map[string]func(io.Writer) error{
		".deb":       func(w io.Writer) error { return writePackage(w, "deb") },
		".rpm":       func(w io.Writer) error { return writePackage(w, "rpm") },
		".tar.gz":    writeArchive,
		".image.tar": writeImage,
	} {
		// The name has no version, so that one link always leads to the latest release.
		path := filepath.Join(*out, "regent_linux_"+*arch+suffix)
		var content bytes.Buffer
		if err := write(&content); err != nil {
			log.Fatalf("%s: %v", path, err)
		}
		if err := os.WriteFile(path, content.Bytes(), 0o644); err != nil {
			log.Fatal(err)
		}
		fmt.Println(path)
	}
}

func writePackage(w io.Writer, format string) error {
	variables := map[string]string{"BINARY": *binary, "ARCH": *arch, "VERSION": *version, "LICENSES": licensesFile(), "SHARE": shareDir()}
	config, err := nfpm.ParseFileWithEnvMapping("packaging/nfpm.yaml", func(name string) string { return variables[name] })
	if err != nil {
		return err
	}
	info, noInfo := config.Get(format)
	packager, noPackager := nfpm.Get(format)
	if err := cmp.Or(noInfo, noPackager); err != nil {
		return err
	}
	return packager.Package(nfpm.WithDefaults(info), w)
}

func writeArchive(w io.Writer) error {
	share, err := shareEntries()
	if err != nil {
		return err
	}
	zip := gzip.NewWriter(w)
	err = writeTar(zip, append(share,
		entry{"regent/regent", 0o755, *binary},
		entry{"regent/regent.service", 0o644, "packaging/regent.service"},
		entry{"regent/regent-notify.service", 0o644, "packaging/regent-notify.service"},
		entry{"regent/alerts.yaml", 0o644, "packaging/monitoring/alerts.yaml"},
		entry{"regent/grafana.json", 0o644, "packaging/monitoring/grafana.json"},
		entry{"regent/cluster.yaml", 0o644, "packaging/cluster.yaml"},
		entry{"regent/needrestart.conf", 0o644, "packaging/needrestart.conf"},
		entry{"regent/LICENSE", 0o644, "LICENSE"},
		entry{"regent/LICENSES", 0o644, licensesFile()})...)
	return cmp.Or(err, zip.Close())
}

// writeImage writes the format of "docker save". The image has no base, so no registry is needed.
func writeImage(w io.Writer) error {
	var files bytes.Buffer
	if err := writeTar(&files, entry{"usr/bin/regent", 0o755, *binary}, entry{"usr/share/doc/regent/copyright", 0o644, licensesFile()},
		entry{"root/", 0o700, ""}, entry{"tmp/", 0o1777, ""}); err != nil {
		return err
	}
	image, err := mutate.ConfigFile(empty.Image, &v1.ConfigFile{
		OS: "linux", Architecture: *arch, RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{Entrypoint: []string{"/usr/bin/regent"}, Env: []string{"PATH=/usr/bin", "HOME=/root"}},
	})
	if err != nil {
		return err
	}
	image, noLayer := mutate.AppendLayers(image, static.NewLayer(files.Bytes(), types.DockerUncompressedLayer))
	tag, noTag := name.NewTag("regent:" + *version)
	if err := cmp.Or(noLayer, noTag); err != nil {
		return err
	}
	return tarball.Write(tag, image, w)
}

// entry is a file in a tar archive, or a directory if its name ends with a slash.
type entry struct {
	name   string
	mode   int64
	source string
}

func writeTar(w io.Writer, entries ...entry) (err error) {
	archive := tar.NewWriter(w)
	for _, e := range entries {
		var content []byte
		if e.source != "" {
			if content, err = os.ReadFile(e.source); err != nil {
				return err
			}
		}
		if err := archive.WriteHeader(&tar.Header{Name: e.name, Mode: e.mode, Size: int64(len(content)), ModTime: time.Now()}); err != nil {
			return err
		}
		if _, err := archive.Write(content); err != nil {
			return err
		}
	}
	return archive.Close()
}
