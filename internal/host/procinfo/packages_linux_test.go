package procinfo

import (
	"bufio"
	"errors"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"
)

func TestADownloadIsNoUnpacking(t *testing.T) {
	if path := os.Getenv("TEST_LOCK"); path != "" { // a process does not see its own lock
		f, err := os.Create(path)
		if err != nil || syscall.FcntlFlock(f.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK}) != nil {
			t.Fatal("no lock")
		}
		_, _ = os.Stdout.WriteString("locked\n")
		_, _ = os.Stdin.Read(make([]byte, 1))
		_ = f.Close()
		return
	}
	lock, status := t.TempDir()+"/lock", t.TempDir()+"/status"
	locker := exec.Command(os.Args[0], "-test.run=^TestADownloadIsNoUnpacking$")
	locker.Env = append(os.Environ(), "TEST_LOCK="+lock)
	in, _ := locker.StdinPipe()
	out, _ := locker.StdoutPipe()
	if err := errors.Join(locker.Start(), os.WriteFile(status, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = in.Close(), locker.Wait() }()
	_, _ = bufio.NewReader(out).ReadString('\n')
	for _, tt := range []struct {
		locker, lock string
		quietFor     time.Duration
		want         bool
	}{{"dpkg", lock, time.Hour, true}, {"apt-get", lock, time.Hour, false}, {"apt-get", lock, 0, true}, {"dpkg", status, 0, false}} {
		changed := time.Now().Add(-tt.quietFor)
		err := os.Chtimes(status, changed, changed)
		if got := unpacking([]string{tt.lock}, status, func(int) string { return tt.locker }); err != nil || got != tt.want {
			t.Errorf("%+v: got %t, %v", tt, got, err)
		}
	}
}
