package dircopy

import (
	"context"
	"os/exec"
	"testing"

	"github.com/regent/regent/tests/kit/wait"
)

// The script writes until it has had a pause. Then it stops, like a child that was forked during that pause.
func TestNoProcessStaysStoppedAfterAPause(t *testing.T) {
	p := newPair(t)
	ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
	defer cancel()
	d, err := resolve(p.source, false)
	p.must(err)
	defer d.close()
	cmd := exec.Command("sh", "-c", `trap paused=1 CONT
		until [ "$paused" ]; do head -c 300000 /dev/urandom >>file; sleep 0.05; done; kill -STOP $$`)
	cmd.Dir = p.source
	script, err := start(ctx, cmd)
	p.must(err)
	p.must(guardDisk(ctx, d, script))
	<-script.done
	p.must(script.err)
}
