package nodefile

import (
	"io"
	"net"
	"os"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// asNobody calls do in a thread of another user. That thread ends afterwards.
func asNobody(t *testing.T, do func() error) {
	t.Helper()
	result := make(chan error)
	go func() {
		runtime.LockOSThread()
		if _, _, errno := unix.RawSyscall(unix.SYS_SETRESUID, 65534, 65534, 65534); errno != 0 {
			result <- errno
			return
		}
		result <- do()
	}()
	if err := <-result; err != nil {
		t.Fatal(err)
	}
}

func TestSocketsOfOtherUsersDoNotCount(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("SKIPPED: needs root")
	}
	const body = `{"node":"a@h","cluster":"default","url":"nats://h:1","pid":1}`
	scope := scopeOf(t.TempDir())
	name := "@" + socketPrefix() + scope + "/theirs"
	var theirs net.Listener
	asNobody(t, func() (err error) { theirs, err = net.Listen("unix", name); return err })
	defer func() { _ = theirs.Close() }()
	go func() {
		if conn, err := theirs.Accept(); err == nil {
			_, _ = io.WriteString(conn, body)
			_ = conn.Close()
		}
	}()
	if files := offered(scope); len(files) != 0 {
		t.Errorf("believed another user: %+v", files)
	}
	stop, err := offer(scope, []byte(body))
	if err != nil {
		t.Fatal(err)
	}
	defer stop()
	if files := offered(scope); len(files) != 1 {
		t.Errorf("found %+v, want the node of this user", files)
	}
}
