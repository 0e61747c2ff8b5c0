package appdata

import (
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestPatternsMatchAsInGit(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip(err)
	}
	root := t.TempDir()
	git := func(input string, args ...string) string {
		cmd := exec.Command("git", args...)
		cmd.Dir, cmd.Stdin = root, strings.NewReader(input)
		cmd.Env = []string{"GIT_CONFIG_NOSYSTEM=1", "HOME=" + root}
		out, err := cmd.Output()
		if err != nil && cmd.ProcessState.ExitCode() != 1 { // 1: nothing is ignored
			t.Fatal(err)
		}
		return string(out)
	}
	git("", "init")
	git("", "config", "core.ignoreCase", "false")
	isDir := map[string]bool{}
	var paths []string
	var fill func(prefix string, depth int)
	fill = func(prefix string, depth int) {
		for _, name := range []string{"a", "b", "ab", "c.log", ".log", "-", "]", "!a", "#a", "a ", "*", "[a]"} {
			path := prefix + name
			paths = append(paths, path)
			isDir[path] = depth < 3 && (name == "a" || name == "b" && depth != 1)
			if isDir[path] {
				fill(path+"/", depth+1)
				if err := os.MkdirAll(filepath.Join(root, path), 0o700); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	fill("", 0)
	globs := strings.Split(`a|a|a|b|b|*|*|**|**|**|?|a*|*b|*.log|**.log|?.l*g|[a-b]|[!a]|[^a]|[]a]|[a-]|[-b]|[!]]|\!a|\#a|a\ |\*|\[a]|[a]`, "|")
	random := rand.New(rand.NewPCG(1, 2))
	oneOf := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	for range 400 {
		var texts []string
		for i := range 1 + random.IntN(3) {
			text := oneOf("", "", "/") + oneOf(globs...)
			for range random.IntN(4) {
				text += "/" + oneOf(globs...)
			}
			if i > 0 {
				text = oneOf("", "!") + text
			}
			texts = append(texts, text+oneOf("", "", "/", " "))
		}
		except, err := ParseExcept(texts)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(root, ".gitignore"), []byte(strings.Join(texts, "\n")+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		ignored := strings.Split(git(strings.Join(paths, "\x00"), "check-ignore", "--no-index", "--stdin", "-z"), "\x00")
		for _, path := range paths {
			if got := except.LeftOutParent(path) != "" || except.LeavesOut(path, isDir[path]); got != slices.Contains(ignored, path) {
				t.Fatalf("%q leave out %q: got %v, unlike git", texts, path, got)
			}
		}
	}
}

func BenchmarkLeavesOut(b *testing.B) {
	except, _ := ParseExcept([]string{"cache/", "*.log", "/tmp", "**/sessions/*", "*.sw[op]"})
	for b.Loop() {
		except.LeavesOut("uploads/2026/11/holiday-0042.jpg", false)
	}
}

func TestTheLogOfADatabaseIsNeverLeftOutAlone(t *testing.T) {
	except, err := ParseExcept([]string{"*log*", "*-wal", "pg_wal/", "cache.db*", "/index/*"})
	if err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]bool{
		"a.db-wal": false, "db/000003.log": false, "ib_logfile0": false, "aria_log.00000001": false, "main/pg_wal/": false,
		"cache.db-wal": true, "access.log": true, "20270104.log": true, "logs/": true,
		"db/100003.log": false, "main/pg_wal/catalog": false, "index/000003.log": true, "index/pg_wal/": true,
	} {
		if path, isDir := strings.CutSuffix(file, "/"); except.LeavesOut(path, isDir) != want {
			t.Errorf("%s: want %v", file, want)
		}
	}
}
