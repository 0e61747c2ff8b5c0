package bus

import (
	"errors"
	"net"
	"testing"
	"time"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/tests/kit/bubble"
)

// stuckServer neither reads nor writes.
type stuckServer struct{}

func (stuckServer) InProcessConn() (net.Conn, error) {
	client, _ := net.Pipe()
	return client, nil
}

func TestSlowHandshakeInProcessCostsOnlyOneAttempt(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		begun := time.Now()
		_, err := Dial(t.Context(), cred.Access{InProcess: stuckServer{}}, Options{Once: true})
		if took := time.Since(begun); !errors.Is(err, ErrUnreachable) || took != connectMax {
			t.Errorf("after %v of virtual time: %v", took, err)
		}
	})
}
