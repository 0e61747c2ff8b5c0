package demo

import (
	"os/exec"
	"runtime"
)

// spawner starts all processes from one OS thread. The kernel kills a child when the thread that
// started it ends (PR_SET_PDEATHSIG). The Go runtime may end a thread at any time, but this thread
// runs until close. After close all children are killed.
type spawner struct {
	orders chan order
	done   chan struct{}
}

type order struct {
	cmd    *exec.Cmd
	result chan error
}

func newSpawner() *spawner {
	s := &spawner{make(chan order), make(chan struct{})}
	go s.loop()
	return s
}

func (s *spawner) loop() {
	defer close(s.done)
	runtime.LockOSThread() // never unlocked: so the thread ends with this goroutine
	for o := range s.orders {
		o.result <- o.cmd.Start()
	}
}

func (s *spawner) start(cmd *exec.Cmd) error {
	o := order{cmd, make(chan error, 1)}
	s.orders <- o
	return <-o.result
}

func (s *spawner) close() {
	close(s.orders)
	<-s.done
}
