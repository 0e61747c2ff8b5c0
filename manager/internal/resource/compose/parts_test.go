//go:build unix

package compose

import (
	"errors"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/regent/regent/policy/standby"
)

func TestWhatAStandbyLacksOrHasDifferently(t *testing.T) {
	t.Setenv("TMPDIR", "/tmp") // paths under /dev belong to the machine, and are not compared
	dir := t.TempDir()
	look := func(layer string, mayCome bool) *standby.Fingerprints {
		m := modelOf(t, strings.ReplaceAll(`services: {shop: {image: shop, volumes: [{type: bind, source: D/site.conf}, {type: bind, source: D/conf, read_only: true},
			{type: bind, source: D/uploads}, {type: bind, source: D/disk}, {type: bind, source: /etc/hosts}]}}`, "D", dir))
		m.File, m.Services["shop"].image.RootFS.Layers = dir+"/compose.yaml", []string{layer}
		return new(m.fingerprints(func(file string) bool { return file == dir+"/disk" }, func(string) bool { return mayCome }))
	}
	write := func(name, text string) error { return os.WriteFile(dir+"/"+name, []byte(text), 0o600) }
	expect := func(what string, names []string, want string) {
		t.Helper()
		if got := strings.ReplaceAll(strings.Join(names, ", "), dir, ""); got != want {
			t.Errorf("%s: got %q, want %q", what, got, want)
		}
	}
	bare, unmounted := look("old", false), look("new", true)
	if err := errors.Join(write("site.conf", "a"), write(".env", "KEY=1\nSAME=x\n"), write("disk", ""),
		os.MkdirAll(dir+"/conf/x", 0o700), os.MkdirAll(dir+"/uploads/x", 0o700)); err != nil {
		t.Fatal(err)
	}
	owner := look("new", false)
	expect("a bare standby lacks", bare.Lacking(owner), "mounted path /conf, mounted path /site.conf, variable KEY of .env, variable SAME of .env")
	expect("a bare standby differs in", bare.Unlike(owner), "image shop, content of /uploads")
	expect("before its group's mount, a standby lacks", append(unmounted.Lacking(owner), unmounted.Unlike(owner)...), "variable KEY of .env, variable SAME of .env")
	if err := errors.Join(write("site.conf", "b"), write(".env", "SAME='x'\r\nKEY=2")); err != nil {
		t.Fatal(err)
	}
	expect("other contents", look("new", false).Unlike(owner), "mounted path /site.conf, variable KEY of .env")
}

func TestTheVariablesOfAnEnvFile(t *testing.T) {
	got := assignments("\ufeffA=1 # one\r\n# B=2\n export C = \"x # y\" \nD: z\nEMPTY=\nPEM=\"begin\nc2VjcmV0=\nend\"\nE='a\nb=c'\nF=a#b")
	want := map[string]string{"A": "1", "C": "x # y", "D": "z", "EMPTY": "", "PEM": "begin\nc2VjcmV0=\nend", "E": "a\nb=c", "F": "a#b"}
	if !maps.Equal(got, want) {
		t.Errorf("got %q", got)
	}
}
