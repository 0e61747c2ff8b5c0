package logins

// When the last login of a user becomes empty, logind logs that user out. It then removes the user's semaphores, shared
// memory and runtime directory, which a database still needs. So the node leaves an idle process in one login of each user.

import (
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/procinfo"
)

// placeholder is a cat that reads from the node, and so ends with it.
type placeholder struct {
	pid int
	end func()
}

// placeholderCommand is unusual, so that the warden and the stand-ins recognize it too.
var placeholderCommand = []string{"cat", "-u", "-u", "--", "-"}

var placeholders struct {
	sync.Mutex
	of   map[cgroup.Dir]map[string]placeholder // by the cgroup of a followed app, and by the slice of a user
	pids sync.Map                              // of those that have not ended
}

func allowPlaceholders(app cgroup.Dir) {
	placeholders.Lock()
	defer placeholders.Unlock()
	if placeholders.of == nil {
		placeholders.of = map[cgroup.Dir]map[string]placeholder{}
	}
	if placeholders.of[app] == nil {
		placeholders.of[app] = map[string]placeholder{}
	}
}

func endPlaceholders(app cgroup.Dir) {
	placeholders.Lock()
	defer placeholders.Unlock()
	for _, p := range placeholders.of[app] {
		p.end()
	}
	delete(placeholders.of, app)
}

// keepOpen gives the login a placeholder, unless its user has one for this app. After an error, the next login tries again.
func (l Login) keepOpen(app cgroup.Dir) {
	placeholders.Lock()
	defer placeholders.Unlock()
	users, user := placeholders.of[app], filepath.Dir(string(l))
	if _, has := users[user]; has || users == nil {
		return
	}
	cmd := exec.Command(placeholderCommand[0], placeholderCommand[1:]...)
	cmd.Dir = "/"
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // whoever kills the process groups of a login must not hit the node
	input, err := cmd.StdinPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return
	}
	p := placeholder{pid: cmd.Process.Pid, end: func() { _ = input.Close() }}
	users[user] = p
	placeholders.pids.Store(p.pid, true)
	go func() {
		_ = cmd.Wait() // a kill of the login ends it too
		placeholders.pids.Delete(p.pid)
		placeholders.Lock()
		defer placeholders.Unlock()
		delete(users, user)
	}()
	if cgroup.Dir(l).Add(p.pid) != nil {
		p.end()
	}
}

func isPlaceholder(pid int) bool {
	if _, is := placeholders.pids.Load(pid); is { // a new process gets its arguments a moment after its start
		return true
	}
	return procinfo.CommandLine(pid) == strings.Join(placeholderCommand, "\x00")+"\x00"
}
