// Stamp is a minimal app. It writes its start time to FILE, and waits.
//
//	stamp FILE WHO
package main

import (
	"fmt"
	"os"
	"time"
)

func main() {
	now := time.Now()
	f, err := os.OpenFile(os.Args[1], os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err == nil {
		who := os.Args[2]
		if who == "-" {
			who = os.Getenv("REGENT_NODE") + " " + os.Getenv("REGENT_APP")
		}
		_, err = fmt.Fprintf(f, "%d %s\n", now.UnixNano(), who)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	if len(os.Args) > 3 { // with an extra argument, exit at once: only the start is measured
		return
	}
	if in, err := os.Stdin.Stat(); err == nil && in.Mode()&os.ModeNamedPipe != 0 { // Erlang does not kill its programs, it only closes their input
		_, _ = os.Stdin.Read(make([]byte, 1))
		time.Sleep(time.Second) // the failover has the CPU
		return
	}
	time.Sleep(time.Hour)
}
