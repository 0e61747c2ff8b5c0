package main

import (
	"context"
	"log"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"syscall"
)

// convert is the function of docs/embed.md.
func convert(ctx context.Context, args ...string) error {
	runtime.LockOSThread() // the kernel ties the process to this thread
	defer runtime.UnlockOSThread()
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	return cmd.Run()
}

func startWorkers(ctx context.Context) {
	go func() { log.Print("the tied worker has ended: ", convert(ctx, "sleep", "101")) }()
	if err := exec.Command("sleep", "102").Start(); err != nil {
		log.Fatal(err)
	}
}

func changeUser() {
	id, err := strconv.Atoi(os.Getenv("USER_ID"))
	if err == nil && (syscall.Setgid(id) != nil || syscall.Setuid(id) != nil) {
		log.Fatal("can't change the user")
	}
}
