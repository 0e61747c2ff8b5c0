package port

import (
	"net"
	"os/exec"
	"sync"
	"testing"
)

func TestPortIsUsableWhileChildrenStart(t *testing.T) {
	var starting sync.WaitGroup
	t.Cleanup(starting.Wait)
	starting.Go(func() {
		for t.Context().Err() == nil {
			_ = exec.Command("true").Run()
		}
	})
	for range 200 {
		l, err := net.Listen("tcp", Addrs(t, 1)[0])
		if err != nil {
			t.Fatal(err)
		}
		_ = l.Close()
	}
}
