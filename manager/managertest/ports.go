package managertest

import (
	"fmt"
	"math/rand/v2"
	"sync/atomic"

	"github.com/regent/regent/internal/host/listener"
)

// A voter opens its ports a while after they were chosen. So they lie below those that the system hands out, to
// outgoing connections and to listeners on port 0. The clusters of one process take them in turn.
const lowestPort, portCount = 20000, 10000

var (
	firstPort  = rand.Int64N(portCount)
	portsTried atomic.Int64
)

func (c *Cluster) freeAddress() string {
	for left := portCount; ; left-- {
		address := fmt.Sprint("127.0.0.1:", lowestPort+(firstPort+portsTried.Add(1))%portCount)
		err := listener.Try(address)
		if err == nil {
			return address
		} else if left == 0 {
			c.check(err)
		}
	}
}
