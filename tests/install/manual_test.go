//go:build linux

package install

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

// TestPackagedManual checks that each package has the whole manual with its index and its pictures, and that no link in it is dead.
// TestLinksResolve in tests/arch checks the anchors.
func TestPackagedManual(t *testing.T) {
	t.Parallel()
	m := boot(t, "manual")
	m.run(t, "sudo sh -e", `p=$(ls /src/bin/packages/*_`+runtime.GOARCH+`.deb); p=${p%.deb}
		doc=usr/share/doc/regent
		dpkg-deb -x $p.deb deb
		tar xf $p.tar.gz
		diff -r -x copyright deb/$doc regent/share/doc/regent
		rpm -qp --dump $p.rpm | awk -v doc=/$doc/ 'index($1, doc) == 1 {print $4 "  deb" $1}' | sort >in-rpm
		find deb/$doc -type f -exec sha256sum {} + | sort | diff in-rpm -`)
	manual := os.DirFS("/proc/" + m.pid + "/root/home/tester/deb/usr/share/doc/regent")

	for _, pattern := range []string{"README.md", "docs/*.md", "docs/pictures/*"} {
		files, err := fs.Glob(os.DirFS(rig.Path(".")), pattern)
		rig.Check(t, err)
		for _, file := range files {
			if _, err := fs.Stat(manual, file); err != nil {
				t.Errorf("the packages lack %s", file)
			}
		}
	}

	links := 0
	rig.Check(t, fs.WalkDir(manual, ".", func(page string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(page) != ".md" {
			return err
		}
		text, err := fs.ReadFile(manual, page)
		for _, link := range linkedFile.FindAllStringSubmatch(codeBlock.ReplaceAllString(string(text), ""), -1) {
			links++
			if err := follow(manual, page, link[1]); err != nil {
				t.Errorf("%s: the link to %s is dead: %v", page, link[1], err)
			}
		}
		return err
	}))
	if links < 100 {
		t.Errorf("found only %d links: the test looks for the wrong thing", links)
	}
}

var (
	linkedFile = regexp.MustCompile(`\]\(([^)\s#]+)[#)]`)
	codeBlock  = regexp.MustCompile("(?s)```.*?```")
)

// follow looks for the target of a link in the manual, or in this clone if the link names the repository.
func follow(manual fs.FS, page, link string) error {
	if file, found := strings.CutPrefix(link, "https://github.com/regent/regent/blob/main/"); found {
		_, err := os.Stat(rig.Path(file))
		return err
	}
	if strings.Contains(link, "://") {
		return nil
	}
	_, err := fs.Stat(manual, path.Join(path.Dir(page), link))
	return err
}
