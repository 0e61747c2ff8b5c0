package rig

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// root is the directory of the module. It is read before a test can change the working directory.
var root = func() string {
	dir, _ := os.Getwd()
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			break
		}
	}
	return dir
}()

// Path returns the path of a file of the repository.
func Path(name string) string { return filepath.Join(root, name) }

// Prebuilt replaces the program that [Regent] would build. It is for machines without Go.
var Prebuilt string

// Regent returns the path of the program under test.
func Regent(t testing.TB) string {
	t.Helper()
	if Prebuilt != "" {
		return Prebuilt
	}
	return Build(t, "./cmd/regent")
}

// builds has one function for each program of this process. The function builds it once.
var builds sync.Map

// Build builds a package, such as "./cmd/regent", and returns the path of the program. The program
// stays in bin/test, so that the tests of all packages share one run of the linker.
func Build(t testing.TB, pkg string) string {
	t.Helper()
	return buildOnce(t, root, pkg)
}

// Tool is like [Build], for a program of the module tests/internal/tools.
func Tool(t testing.TB, name string) string {
	t.Helper()
	return buildOnce(t, Path("tests/internal/tools"), "./"+name)
}

func buildOnce(t testing.TB, dir, pkg string) string {
	t.Helper()
	program := Path(filepath.Join("bin/test", strings.TrimSuffix(pkg, "/v2")))
	once, _ := builds.LoadOrStore(pkg, sync.OnceValue(func() error {
		return errors.Join(dependOn(dir, pkg), compile(dir, pkg, program))
	}))
	Check(t, once.(func() error)())
	return program
}

// BuildIn builds a package of the module in dir, with more flags for "go build". The program is
// removed at the end of the test.
func BuildIn(t testing.TB, dir, pkg string, flags ...string) string {
	t.Helper()
	program := filepath.Join(t.TempDir(), path.Base(filepath.Join(dir, pkg)))
	Check(t, dependOn(dir, pkg), compile(dir, pkg, program, flags...))
	return program
}

// compile leaves out the commit, so that the program has the version that the docs show.
func compile(dir, pkg, program string, flags ...string) error {
	if err := os.MkdirAll(filepath.Dir(program), 0o755); err != nil {
		return err
	}
	lock, err := os.Create(program + ".lock") // the tests of other packages may build it, too
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return err
	}
	_, err = output(dir, "go", slices.Concat([]string{"build", "-buildvcs=false", "-trimpath", "-ldflags=-s -w " + forgiving, "-o", program}, flags, []string{pkg})...)
	return err
}

// forgiving makes a node forget its failures at once. Many tests kill one node again and again, and wait until its apps are back.
const forgiving = "-X github.com/regent/regent/internal/virtualtime.calm=1ms"

// dependOn keeps "go test" from using a cached result after a change of the program. The cache
// knows only the files and directories that the test itself has opened.
func dependOn(dir, pkg string) error {
	const sources = `{{if and .Module .Module.Main}}{{.Module.GoMod}}
{{.Dir}}
{{range .EmbedFiles}}{{$.Dir}}/{{.}}
{{end}}{{end}}`
	out, err := output(dir, "go", "list", "-buildvcs=false", "-deps", "-f", sources, pkg)
	for name := range strings.Lines(out) {
		if f, err := os.Open(strings.TrimSpace(name)); err == nil {
			_ = f.Close()
		}
	}
	return err
}

func output(dir, name string, args ...string) (string, error) {
	var out, errOut strings.Builder
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &out, &errOut
	cmd.SysProcAttr = &syscall.SysProcAttr{} // stay in the test's process group, so that Ctrl-C ends the compiler
	err := Spawn(cmd)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		return "", fmt.Errorf("%v: %w\n%s", cmd.Args, err, &errOut)
	}
	return out.String(), nil
}

// Overlay returns the flag for [BuildIn] that replaces the contents of some source files.
func Overlay(t testing.TB, files map[string]string) string {
	t.Helper()
	dir, replace := t.TempDir(), map[string]string{}
	for name, text := range files {
		replace[name] = filepath.Join(dir, fmt.Sprintf("%x", sha256.Sum256([]byte(name))))
		Check(t, os.WriteFile(replace[name], []byte(text), 0o600))
	}
	table, err := json.Marshal(struct{ Replace map[string]string }{replace})
	list := filepath.Join(dir, "overlay.json")
	Check(t, err, os.WriteFile(list, table, 0o600))
	return "-overlay=" + list
}

// RegentWithClock returns a regent whose wall clock is wrong by shift, an expression for a number of
// seconds. The source of one more file for Go's package time declares what the expression needs.
func RegentWithClock(t testing.TB, shift, source string) string {
	t.Helper()
	goroot, err := output(root, "go", "env", "GOROOT")
	dir := filepath.Join(strings.TrimSpace(goroot), "src", "time")
	text, errRead := os.ReadFile(filepath.Join(dir, "time.go"))
	Check(t, err, errRead)
	const now = "func Now() Time {\n\tsec, nsec, mono := runtimeNow()\n"
	if strings.Count(string(text), now) != 1 {
		t.Fatal("this version of Go has another time.Now: the test can't change it")
	}
	program := Path(fmt.Sprintf("bin/test/clock-%.4x/regent", sha256.Sum256([]byte(source))))
	Check(t, dependOn(root, "./cmd/regent"), compile(root, "./cmd/regent", program, Overlay(t, map[string]string{
		filepath.Join(dir, "time.go"):         strings.Replace(string(text), now, now+"\tsec += "+shift+"\n", 1),
		filepath.Join(dir, "regent_shift.go"): source,
	})))
	return program
}

// Source returns a new directory with the files of a commit, or only with those below some paths.
// It skips the test if git's history is missing, but not in CI.
func Source(t testing.TB, commit string, paths ...string) string {
	t.Helper()
	dir, archive := t.TempDir(), filepath.Join(t.TempDir(), "source.tar")
	_, err := output(root, "git", append([]string{"archive", "--output=" + archive, commit}, paths...)...)
	if err != nil && os.Getenv("CI") == "" {
		t.Skipf("SKIPPED: needs a clone with the whole history: %v", err)
	}
	Check(t, err)
	_, err = output(dir, "tar", "-x", "-f", archive)
	Check(t, err)
	return dir
}

// Release returns the path of the program of an earlier commit. If $TEST_LAST_RELEASE is set, it skips the test for all but Mates.
func Release(t testing.TB, commit string) string {
	t.Helper()
	if os.Getenv("TEST_LAST_RELEASE") != "" && !slices.ContainsFunc(Mates, func(r Released) bool { return r.Commit == commit }) {
		t.Skip("SKIPPED: an older release: make upgrade")
	}
	program := Path(filepath.Join("bin/test", commit, "regent"))
	dir := Source(t, commit)
	once, _ := builds.LoadOrStore(commit, sync.OnceValue(func() error { return compile(dir, "./cmd/regent", program) }))
	Check(t, once.(func() error)())
	return program
}
