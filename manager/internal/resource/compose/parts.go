package compose

// What should be the same on all machines of a project? Package standby compares that.

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/policy/standby"
)

// Fingerprints returns nothing if the project can't be read now. It leaves out the files for which onDisk() is true, because
// only the owner sees them. A missing file is not lacking if mayCome() is true. The sums have no key, so the caller must hash them again.
func (p App) Fingerprints(onDisk, mayCome func(file string) bool) standby.Fingerprints {
	if onDisk(p.spec.File) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), systemd.WorkMax)
	defer cancel()
	d, err := p.spec.Connect(ctx)
	if err != nil {
		return nil
	}
	m, err := p.spec.load(ctx, d)
	if err != nil || m.findImages(ctx, d) != nil {
		return nil
	}
	return m.fingerprints(func(file string) bool { return onDisk(file) || onDisk(disk.WithoutLinks(file)) }, mayCome)
}

func (m Model) fingerprints(onDisk, mayCome func(file string) bool) (all standby.Fingerprints) {
	add := func(name string, content any) {
		text, _ := json.Marshal(content)
		if !slices.ContainsFunc(all, func(f standby.Fingerprint) bool { return f.Name == name }) {
			all = append(all, standby.Fingerprint{Name: name, Sum: fmt.Sprintf("%x", sha256.Sum256(text))})
		}
	}
	for _, name := range m.names() {
		add("image "+m.imageOf(name), m.Services[name].image)
		add("definition of the service "+name, m.printed.Services[name])
	}
	add("definition of the volumes", m.printed.Volumes)
	mounted := m.mountedFiles()
	for _, file := range slices.Sorted(maps.Keys(mounted)) {
		if ofMachine.MatchString(file) || ofHost.MatchString(file) || onDisk(file) {
			continue
		}
		if info, err := os.Stat(file); mounted[file] { // a writable directory may be a cache, so an empty one is only a difference
			sum := standby.Fingerprint{Name: "content of " + file}
			if (err != nil || info.IsDir()) && !mayCome(file) {
				sum.Sum = fmt.Sprint("empty: ", isEmpty(file))
			}
			all = append(all, sum)
		}
		name := "mounted path " + file
		if info, err := os.Stat(file); err == nil && info.Mode().IsRegular() {
			add(name, smallContent(file, info))
		} else if err == nil && info.IsDir() && !mounted[file] && !isEmpty(file) { // Docker makes an empty one for whatever is missing
			add(name, nil)
		} else if mayCome(file) {
			all = append(all, standby.Fingerprint{Name: name})
		}
	}
	variables := map[string]string{}
	for _, file := range slices.DeleteFunc(m.envFiles(), onDisk) {
		text, _ := os.ReadFile(file)
		maps.Copy(variables, assignments(string(text)))
	}
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		add("variable "+name+" of .env", variables[name])
	}
	return all
}

// SourceOf returns the file that a fingerprint of the project stands for. What the containers write into a directory is no setting.
func SourceOf(f standby.Fingerprint, projectFile string) (file string, isSetting bool) {
	if file, isMounted := strings.CutPrefix(f.Name, "mounted path "); isMounted {
		return file, true
	} else if strings.HasPrefix(f.Name, "image ") {
		return "/", true // no copy brings it
	}
	return projectFile, !strings.HasPrefix(f.Name, "content of ")
}

// ofHost matches the files that each machine has in its own version.
var ofHost = lazy.Compile(`^/etc/(hosts|hostname|resolv\.conf|passwd|group|os-release)$`)

// MountedPaths returns the paths that the containers get from the machine, or nothing if the project can't be read now.
func (p App) MountedPaths() []string {
	ctx, cancel := context.WithTimeout(context.Background(), systemd.WorkMax)
	defer cancel()
	d, err := p.spec.Connect(ctx)
	if err != nil {
		return nil
	}
	m, _ := p.spec.load(ctx, d) // Check reports the error
	return slices.Sorted(maps.Keys(m.mountedFiles()))
}

// mountedFiles returns the paths that the containers get from the machine, and whether any may write there.
func (m Model) mountedFiles() map[string]bool {
	writable := map[string]bool{}
	for _, s := range m.Services {
		for _, v := range s.Volumes {
			if source := path.Clean(v.Source); v.Type == "bind" {
				writable[source] = writable[source] || !v.ReadOnly
			}
		}
	}
	for _, r := range slices.Concat(slices.Collect(maps.Values(m.Secrets)), slices.Collect(maps.Values(m.Configs))) {
		if _, known := writable[r.File]; r.File != "" && !known {
			writable[r.File] = false
		}
	}
	return writable
}

// smallContent returns nothing for a large file, which is data and not settings.
func smallContent(file string, info os.FileInfo) []byte {
	const bytesMax = 1 << 20
	f, err := os.OpenFile(file, os.O_RDONLY|syscall.O_NONBLOCK, 0) // it may have become a pipe
	if err != nil {
		return nil
	}
	defer func() { _ = f.Close() }()
	if info.Size() > bytesMax {
		return nil
	}
	text, _ := io.ReadAll(io.LimitReader(f, bytesMax))
	return text
}

// assignment takes a quoted value whole, because its later lines must not count as names: they may be a secret.
var assignment = lazy.Compile(`(?ms)^[ \t]*(?:export[ \t]+)?([\w.-]+)[ \t]*[=:][ \t]*(?:"((?:\\.|[^"\\])*)"|'((?:\\.|[^'\\])*)'|([^\n]*))`)

// assignments returns the variables of a file such as .env. It does not replace the variables in their values.
func assignments(text string) map[string]string {
	all := map[string]string{}
	text = strings.ReplaceAll(strings.TrimPrefix(text, "\ufeff"), "\r\n", "\n")
	for _, found := range assignment.FindAllStringSubmatch(text, -1) {
		plain, _, _ := strings.Cut(found[4], " #")
		all[found[1]] = found[2] + found[3] + strings.TrimSpace(plain)
	}
	return all
}
