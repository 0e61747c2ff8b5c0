package main

import (
	"fmt"
	"os"
)

func main() {
	role, args := "", []string(nil)
	if len(os.Args) > 1 {
		role, args = os.Args[1], os.Args[2:]
	}
	var err error
	switch {
	case role == "app" && len(args) == 1:
		err = runApp(args[0])
	case role == "recorder" && len(args) == 1:
		err = runRecorder(args[0])
	case role == "init" && len(args) == 0:
		err = runInit()
	case role == "hold" && len(args) == 0:
		err = hold()
	case role == "disk" && len(args) == 2:
		err = keepDisk(args[0], args[1])
	case role == "cgroup" && len(args) == 1:
		err = keepCgroup(args[0])
	case role == "leak" && len(args) == 0:
		err = leak()
	default:
		err = fmt.Errorf("usage: stagehand app SOCKET | recorder SOCKET | init | hold | disk IMAGE DIR | cgroup DIR | leak")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "stagehand:", err)
		os.Exit(1)
	}
}
