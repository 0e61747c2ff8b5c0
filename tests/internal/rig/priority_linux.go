package rig

import (
	"os"
	"strconv"
	"sync"

	"golang.org/x/sys/unix"
)

const nodeNice = -10 // see samehost.Protect

// KeepUpWithNodes gives the test the priority that a node takes for itself, if it has the right. Otherwise
// the nodes of parallel tests starve the nodes inside this process, and those never elect a leader.
// Programs from Spawn keep the ordinary priority.
var KeepUpWithNodes = sync.OnceFunc(func() {
	forking := make(chan int)
	forks() <- func() { forking <- unix.Gettid() }
	forkThread := <-forking
	threads, _ := os.ReadDir("/proc/self/task")
	for _, thread := range threads {
		if id, _ := strconv.Atoi(thread.Name()); id != forkThread && unix.Tgkill(os.Getpid(), id, 0) == nil { // /proc may belong to another PID namespace
			_ = unix.Setpriority(unix.PRIO_PROCESS, id, nodeNice)
		}
	}
})

// awaitSpawn waits until a child from Spawn has called exec. Until then it holds all listeners of this process, and
// with its ordinary priority that can take so long that a restarted node finds its port in use.
func awaitSpawn() { forks() <- func() {} }
