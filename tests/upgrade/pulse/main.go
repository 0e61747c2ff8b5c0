// Pulse is an app that shows when and where it runs. It adds a line to a file many times a second.
//
//	pulse FILE
package main

import (
	"fmt"
	"os"
	"time"
)

func main() {
	f, err := os.OpenFile(os.Args[1], os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	for err == nil {
		_, err = fmt.Fprintf(f, "%d %s %s\n", time.Now().UnixMilli(), os.Getenv("REGENT_NODE"), os.Getenv("REGENT_EPOCH"))
		time.Sleep(20 * time.Millisecond)
	}
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}
