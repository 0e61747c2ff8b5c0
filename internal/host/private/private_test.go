//go:build unix

package private

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// must fails the test at the first error.
func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// another is the id of a user other than the one who runs the test.
const another = 65534

// needRoot skips the test unless it runs as root. Only root can change a file's owner.
func needRoot(t *testing.T) {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("SKIPPED: only root can give a file to another user")
	}
}

// newTree creates a directory d that contains the file d/f and the directory d/sub.
func newTree(t *testing.T) (d, f string) {
	t.Helper()
	d = filepath.Join(t.TempDir(), "d")
	f = filepath.Join(d, "f")
	must(t, os.Mkdir(d, 0o700), os.WriteFile(f, []byte("text"), 0o600), os.Mkdir(filepath.Join(d, "sub"), 0o700))
	return d, f
}

func TestOpenReadsAPrivateFile(t *testing.T) {
	d, path := newTree(t)
	f, err := Open(path)
	must(t, err)
	text, err := io.ReadAll(f)
	must(t, err, f.Close())
	if string(text) != "text" {
		t.Errorf("read %q", text)
	}
	// A symbolic link to the directory does not bypass the checks, because Open checks the link's
	// target.
	link := filepath.Join(t.TempDir(), "link")
	must(t, os.Symlink(d, link))
	f, err = Open(filepath.Join(link, "f"))
	must(t, err, f.Close())
}

// spoil is one way to make a directory tree unsafe. If spoil.owner is true, the test needs root.
type spoil struct {
	owner bool
	do    func(d, f string) error
}

func refused(t *testing.T, spoils map[string]spoil, open func(d, f string) error) {
	t.Helper()
	for name, s := range spoils {
		t.Run(name, func(t *testing.T) {
			if s.owner {
				needRoot(t)
			}
			d, f := newTree(t)
			must(t, open(d, f), s.do(d, f))
			if err := open(d, f); !errors.Is(err, ErrUnsafe) {
				t.Errorf("got %v", err)
			}
		})
	}
}

func TestOpenRefusesUnsafePaths(t *testing.T) {
	refused(t, map[string]spoil{
		"directory open to all":   {false, func(d, _ string) error { return os.Chmod(d, 0o755) }},
		"directory of another":    {true, func(d, _ string) error { return os.Chown(d, another, -1) }},
		"file that a group may":   {false, func(_, f string) error { return os.Chmod(f, 0o620) }},
		"file of another":         {true, func(_, f string) error { return os.Chown(f, another, -1) }},
		"link to a file":          {false, func(d, f string) error { return errors.Join(os.Rename(f, d+"/g"), os.Symlink("g", f)) }},
		"FIFO, which would block": {false, func(_, f string) error { return errors.Join(os.Remove(f), syscall.Mkfifo(f, 0o600)) }},
	}, func(_, f string) error {
		file, err := Open(f)
		_ = file.Close()
		return err
	})
	_, fifo := newTree(t)
	must(t, os.Remove(fifo), syscall.Mkfifo(fifo, 0o600))
	if f, err := Open(filepath.Join(fifo, "f")); err == nil {
		t.Errorf("opened %s", f.Name())
	}
}

func TestTreeRefusesUnsafeEntries(t *testing.T) {
	refused(t, map[string]spoil{
		"directory that a group may write": {false, func(d, _ string) error { return os.Chmod(d, 0o770) }},
		"directory of another":             {true, func(d, _ string) error { return os.Chown(d, another, -1) }},
		"directory below that all write":   {false, func(d, _ string) error { return os.Chmod(d+"/sub", 0o777) }},
		"file of another below":            {true, func(_, f string) error { return os.Chown(f, another, -1) }},
		"link":                             {false, func(d, _ string) error { return os.Symlink("/etc/passwd", d+"/sub/x") }},
		"link to nothing":                  {false, func(d, _ string) error { return os.Symlink("nothing", d+"/sub/x") }},
	}, func(d, _ string) error {
		_, err := Tree(d)
		return err
	})
}

// The path to the directory may contain a symbolic link, unless another user owns that link.
func TestTreeFollowsOnlyLinksOfThisUser(t *testing.T) {
	d, _ := newTree(t)
	link := filepath.Join(t.TempDir(), "link")
	must(t, os.Symlink(d, link))
	if got, err := Tree(link); err != nil || got != d {
		t.Errorf("got %q, %v, want %q", got, err, d)
	}
	needRoot(t)
	must(t, os.Lchown(link, another, -1))
	if _, err := Tree(link); !errors.Is(err, ErrUnsafe) {
		t.Errorf("the link of another user: %v", err)
	}
}

func TestParents(t *testing.T) {
	d, _ := newTree(t)
	named := func() bool {
		err := Parents(d + "/sub")
		return err != nil && strings.Contains(err.Error(), d+",")
	}
	for mode, want := range map[os.FileMode]bool{0o755: false, 0o775: true, 0o777 | os.ModeSticky: false} {
		if must(t, os.Chmod(d, mode)); named() != want {
			t.Errorf("a parent with mode %v is named: %t", mode, !want)
		}
	}
	needRoot(t)
	if must(t, os.Chmod(d, 0o755), os.Chown(d, another, -1)); !named() {
		t.Error("a parent of another user is not named")
	}
}

func TestLinkOfAnotherUserMakesThePathUnsafe(t *testing.T) {
	needRoot(t)
	d, _ := newTree(t)
	link := filepath.Join(t.TempDir(), "link")
	must(t, os.Symlink(d, link), os.Lchown(link, another, another))
	if _, err := Tree(link + "/"); !errors.Is(err, ErrUnsafe) {
		t.Errorf("with a slash at the end: %v", err)
	}
	if Parents(link+"/sub") == nil {
		t.Error("no warning for a directory below the link")
	}
}

func TestReclaim(t *testing.T) {
	volume := func(t *testing.T) (d, f string) {
		d, f = newTree(t)
		must(t, os.WriteFile(d+"/sub/list", nil, 0o600), os.Chown(d, -1, os.Getegid()), os.Chmod(d, 0o775|os.ModeSetgid),
			os.Chmod(f, 0o660), os.Chmod(d+"/sub", 0o770|os.ModeSetgid), os.Chmod(d+"/sub/list", 0o660))
		return d, f
	}
	d, f := volume(t)
	for range 2 { // the second start finds the suspect file again
		_, err := Reclaim(d, "sub")
		must(t, err)
	}
	for path, want := range map[string]os.FileMode{d: 0o705, f: 0o600, d + "/sub": 0o700} {
		if info, err := os.Stat(path); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: %v, %v", path, info, err)
		}
	}
	if _, err := Open(d + "/sub/list"); !errors.Is(err, ErrUnsafe) {
		t.Errorf("a file that the group can have changed: %v", err)
	}
	for name, s := range map[string]spoil{
		"all may write":   {false, func(_, f string) error { return os.Chmod(f, 0o666) }},
		"no setgid":       {false, func(d, _ string) error { return os.Chmod(d, 0o770) }},
		"link":            {false, func(d, _ string) error { return os.Symlink("f", d+"/lost+found") }},
		"file of another": {true, func(_, f string) error { return os.Chown(f, another, -1) }},
		"another group":   {true, func(_, f string) error { return os.Chown(f, -1, another) }},
		"not our group":   {true, func(d, _ string) error { return os.Chown(d, -1, another) }},
		"a false lost+found": {true, func(d, _ string) error {
			return errors.Join(os.Mkdir(d+"/lost+found", 0o700), os.Chown(d+"/lost+found", another, -1))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			if s.owner {
				needRoot(t)
			}
			d, f := volume(t)
			must(t, s.do(d, f))
			if _, err := Reclaim(d); !errors.Is(err, ErrUnsafe) {
				t.Errorf("got %v", err)
			}
		})
	}
}
