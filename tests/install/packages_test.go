//go:build linux

package install

import (
	"debug/buildinfo"
	"debug/elf"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

// unpackImage is a script that unpacks the image in $image. It leaves the files in root, and the
// settings in config.json.
const unpackImage = `
rm -rf image root; mkdir image root
tar xf $image -C image
cp image/sha256:* config.json
tar xpf image/$(sed 's/.*"Layers":."//; s/".*//' image/manifest.json) -C root
`

// TestPackages checks that all packages for a processor have the same static program, made for that processor,
// and the licences of its modules.
func TestPackages(t *testing.T) {
	t.Parallel()
	m := boot(t, "packages")
	debs, _ := filepath.Glob("../../bin/packages/*.deb")
	for _, deb := range debs {
		base := strings.TrimSuffix(filepath.Base(deb), ".deb")
		arch := base[strings.LastIndex(base, "_")+1:]
		processor := map[string]struct {
			inRPM string
			inELF elf.Machine
		}{"amd64": {"x86_64", elf.EM_X86_64}, "arm64": {"aarch64", elf.EM_AARCH64}}[arch]

		got := m.run(t, "sudo sh -e", "p=/src/bin/packages/"+base+"; image=$p.image.tar"+unpackImage+`
			tar xOf $p.tar.gz regent/regent | cmp - root/usr/bin/regent
			dpkg-deb --fsys-tarfile $p.deb | tar xO ./usr/bin/regent | cmp - root/usr/bin/regent
			rpm -qp --dump $p.rpm | grep -q "^/usr/bin/regent .* $(sha256sum <root/usr/bin/regent | cut -c-64) "
			licenses=usr/share/doc/regent/copyright
			tar xOf $p.tar.gz regent/LICENSES | cmp - root/$licenses
			dpkg-deb --fsys-tarfile $p.deb | tar xO ./$licenses | cmp - root/$licenses
			rpm -qp --dump $p.rpm | grep -q "^/$licenses .* $(sha256sum <root/$licenses | cut -c-64) "
			dpkg-deb -f $p.deb Architecture
			rpm -qp --qf '%{ARCH}' $p.rpm`)
		equal(t, "the processor of the deb and the rpm", got, arch+"\n"+processor.inRPM)

		var image struct {
			OS, Architecture string
			Config           struct{ Entrypoint []string }
		}
		rig.Check(t, json.Unmarshal([]byte(m.run(t, "cat config.json")), &image))
		equal(t, "the image", fmt.Sprint(image), "{linux "+arch+" {[/usr/bin/regent]}}")

		file, err := os.Open("/proc/" + m.pid + "/root/home/tester/root/usr/bin/regent")
		rig.Check(t, err)
		program, err := elf.NewFile(file)
		rig.Check(t, err)
		build, err := buildinfo.Read(file)
		rig.Check(t, err, file.Close())
		licenses := m.run(t, "cat root/usr/share/doc/regent/copyright")
		contains(t, licenses, strings.TrimSpace(read(t, "LICENSE")), "The Go Authors", "Permission is hereby granted", ": NOTICE")
		for _, module := range build.Deps {
			contains(t, licenses, module.Path+" "+module.Version+": ")
		}
		equal(t, "the processor of the program", program.Machine.String(), processor.inELF.String())
		if slices.ContainsFunc(program.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP }) {
			t.Errorf("the program for %s is not linked statically", arch)
		}
	}
}
