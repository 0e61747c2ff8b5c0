package gate

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

func TestVerdicts(t *testing.T) {
	cases := filepath.Join(t.TempDir(), "cases")
	if out, err := exec.Command("go", "test", "-vet=off", "-c", "-o", cases, "./testdata/cases").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, c := range []struct {
		tests, again string
		green        bool
		tries        int // of all these tests together; 0: any number
		words        []string
	}{
		{"CopiesInTurn", "", true, 1, nil},
		{"Once[1-5]", "", true, 10, []string{"the first log", "repeated: ", "TestOnce5: 2 runs"}},
		{"Once[1-6]", "", false, 6, []string{"the first log"}},
		{"Once1", "0", false, 1, nil},
		{"Always", "", false, 3, []string{"try 1", "TestAlways: 3 runs"}},
		{"Leak", "", false, 1, []string{"outside of its tests"}},
		{"Exit", "", false, 0, []string{"outside of its tests"}},
		{"SkipsLater", "", false, 2, []string{"FINAL: TestSkipsLater has failed, and has then skipped"}},
		{"Race", "", false, 0, []string{"FINAL: TestRace has printed a panic or a data race"}},
		{"Violation", "", false, 0, []string{"FINAL: TestViolation has printed a violation"}},
		{"TwoCopies", "", false, 0, []string{"FINAL: TestTwoCopies: another copy was still running at these starts: web, epoch 2"}},
		{"LostWrite", "", false, 0, []string{"FINAL: TestLostWrite: write 7 is lost"}},
		{"PanicOfAProcess", "", false, 0, []string{"FINAL: TestPanicOfAProcess: ", "has crashed: panic: boom"}},
		{"PanicIntoAFile", "", false, 0, []string{"has crashed: panic: boom"}},
		{"PanicBesideTheRig", "", false, 0, []string{"FINAL: TestPanicBesideTheRig has printed a panic"}},
	} {
		t.Run(c.tests, func(t *testing.T) {
			dir := t.TempDir()
			// "go test" links an empty package for each try, and -exec runs the cases in its place.
			cmd := exec.Command("./run", "./testdata/empty", "-vet=off", "-run=^Test"+c.tests+"$", `-exec=sh -c 'shift; exec "$0" "$@"' `+cases)
			cmd.Env = append(os.Environ(), "TRIES="+dir, "AGAIN="+c.again, "REPEATED=", "RECORD=")
			out, err := cmd.CombinedOutput()
			shown := strings.NewReplacer("[running]", "[…]", "DATA RACE", "…", "VIOLATION", "…").Replace(string(out)) // or the gate around this test would see them
			if (err == nil) != c.green {
				t.Errorf("ended with %v:\n%s", err, shown)
			}
			for _, word := range c.words {
				if !strings.Contains(shown, word) {
					t.Errorf("has not printed %q:\n%s", word, shown)
				}
			}
			tries := 0
			files, _ := filepath.Glob(dir + "/*")
			for _, f := range files {
				text, err := os.ReadFile(f)
				rig.Check(t, err)
				tries += len(text)
			}
			if c.tries != 0 && tries != c.tries {
				t.Errorf("%d tries, want %d", tries, c.tries)
			}
		})
	}
}
