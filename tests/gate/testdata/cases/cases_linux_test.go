// Package cases has tests that fail in many ways. Most fail only at their first try.
package cases

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

var leaks bool

func TestMain(m *testing.M) {
	if len(os.Args) == 2 && os.Args[1] == "crash" {
		panic("boom")
	}
	if code := m.Run(); code != 0 || leaks {
		os.Exit(1)
	}
}

// try counts the tries of a test in a file, and returns the number of this one.
func try(t *testing.T) int {
	path := filepath.Join(os.Getenv("TRIES"), t.Name())
	before, _ := os.ReadFile(path)
	rig.Check(t, os.WriteFile(path, append(before, '.'), 0o600))
	return len(before) + 1
}

func failsOnce(t *testing.T) {
	if try(t) == 1 {
		t.Run("part", func(t *testing.T) { t.Error("the first log") })
	}
}

func TestOnce1(t *testing.T) { failsOnce(t) }
func TestOnce2(t *testing.T) { failsOnce(t) }
func TestOnce3(t *testing.T) { failsOnce(t) }
func TestOnce4(t *testing.T) { failsOnce(t) }
func TestOnce5(t *testing.T) { failsOnce(t) }
func TestOnce6(t *testing.T) { failsOnce(t) }

func TestAlways(t *testing.T) { t.Error("try", try(t)) }

func TestLeak(t *testing.T) { leaks = try(t) == 1 }

func TestExit(t *testing.T) {
	if try(t) == 1 {
		os.Exit(1)
	}
}

func TestSkipsLater(t *testing.T) {
	if try(t) > 1 {
		t.Skip("on purpose: the gate must not take this skip for a pass")
	}
	t.Fail()
}

// prints makes the first try fail with the output of a program.
func prints(t *testing.T, text string) {
	if try(t) == 1 {
		t.Error(text)
	}
}

func TestRace(t *testing.T) {
	prints(t, "==================\nWARNING: DATA RACE\nWrite at 0x00c000012345 by goroutine 7:")
}
func TestViolation(t *testing.T) { prints(t, "regent verify:\n1 VIOLATION\n") }

func TestLostWrite(t *testing.T) {
	if try(t) == 1 {
		promise.Broken(t, "write 7 is lost")
	}
}

func TestPanicOfAProcess(t *testing.T) {
	if try(t) == 1 {
		rig.Start(t, exec.Command(os.Args[0], "crash")).Wait()
	}
}

func TestPanicIntoAFile(t *testing.T) {
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	rig.Check(t, err)
	cmd := exec.Command(os.Args[0], "crash")
	if cmd.Stderr = log; try(t) == 1 {
		rig.Run(t, cmd)
	}
}

func TestPanicBesideTheRig(t *testing.T) {
	if try(t) == 1 {
		out, _ := exec.Command(os.Args[0], "crash").CombinedOutput()
		t.Errorf("%s", out)
	}
}

// startCopies starts the rig's app twice on two hosts.
func startCopies(t *testing.T, between func(first *rig.Process)) {
	rig.Prebuilt = "/bin/false"
	for epoch := range 2 {
		h := rig.NewHost(t)
		h.Env = append(h.Env, "REGENT_APP=web", fmt.Sprint("REGENT_EPOCH=", epoch+1))
		p := rig.Start(t, h.Command("sh", "-c", "exec lone sh -c 'echo runs; exec sleep 1000'"))
		wait.For(t, "the copy runs", func() bool { return p.Stdout() != "" })
		between(p)
	}
}

func TestCopiesInTurn(t *testing.T) {
	try(t)
	startCopies(t, (*rig.Process).Kill)
}

func TestTwoCopies(t *testing.T) {
	if try(t) == 1 {
		startCopies(t, func(*rig.Process) {})
	}
}
