package demo

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Options of a demo.
type Options struct {
	Executable string // path of this program
	Fast       bool   // use a shorter timeout for the app
	Out        io.Writer
}

// ErrInterrupted: the user stopped the demo.
var ErrInterrupted = errors.New("interrupted")

// tailLines is how many lines of each node's log are shown after a failed step.
const tailLines = 12

// Run runs the demo. It returns nil only if every step was seen. All processes and files of the
// demo are gone when it returns.
func Run(ctx context.Context, o Options) error {
	c, err := newCluster(o.Executable, o.Fast)
	if err != nil {
		return err
	}
	defer c.close()
	d := &demoRun{observer: &observer{out: o.Out, begun: time.Now(), cluster: c}}
	defer func() {
		if d.nc != nil {
			d.nc.Close()
		}
	}()
	d.introduce(o.Fast)
	for i, s := range steps {
		fmt.Fprintf(o.Out, "\n%d. %s\n", i+1, s.title)
		if err := s.run(d, ctx); err != nil {
			if ctx.Err() != nil {
				return ErrInterrupted
			}
			d.showLogs()
			return err
		}
	}
	fmt.Fprintf(o.Out, "\nEverything was seen, in %.1f s.\n", time.Since(d.begun).Seconds())
	return nil
}

func (d *demoRun) introduce(fast bool) {
	fmt.Fprintf(d.out, `Three nodes on this machine, in %s, with the files of examples/classic:
  {distributed, [{myapp, %d, [node1@lxw, {node2@lxw, node3@lxw}]}]}
myapp writes into a log when it starts, while it runs, and when it stops.
The demo reads each line below in that log, or in the records of the cluster in NATS.
`, d.cluster.dir, d.cluster.timeout.Milliseconds())
	if fast {
		fmt.Fprintf(d.out, "--fast: the timeout is %v here; in examples/classic it is 5s.\n", d.cluster.timeout)
	}
}

func (d *demoRun) showLogs() {
	for _, n := range allNodes {
		if d.cluster.nodes[n] == nil {
			continue
		}
		fmt.Fprintf(d.out, "\nThe end of the log of %s:\n", n)
		for _, line := range d.cluster.tail(n, tailLines) {
			fmt.Fprintln(d.out, " ", line)
		}
	}
}

func named(n node.Name) func(status.Node) bool {
	return func(s status.Node) bool { return s.Name == n }
}
