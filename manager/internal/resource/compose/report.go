package compose

// What does the node learn from the stand-in of a running project?

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"github.com/regent/regent/policy/resource/project"
)

// Report is the state of the services. The stand-in keeps it in a file in memory, so the node can ask often, and without Docker.
type Report struct {
	PID      int    // of the stand-in; the file outlives it
	Services string // see policy.Condition

	Ready      bool          // all services have been up, and have passed their healthchecks
	Awaited    string        // what is missing for that
	AllRun     bool          // only healthchecks are missing
	StartTime  time.Duration // how long the healthchecks may take
	FirstCheck time.Duration // how long Docker waits before the last of the first healthchecks

	CheckTimeout time.Duration // the shortest timeout of a healthcheck; 0: there is none

	Down         string // names a service that has failed, and is not back yet
	OnlySidecars bool   // only sidecars that restart again and again are down, so the app's own health check goes on
	Unhealthy    string // the service whose healthcheck ends the app

	Exited time.Time // when a container last ended by itself

	Forwards []forward
}

// ReadReport returns an empty report if there is none.
func ReadReport(name string) (r Report) {
	text, _ := os.ReadFile(reportOf(name))
	_ = json.Unmarshal(text, &r)
	return r
}

// Unready is the result of the ready check of a project that has no checks of its own.
func (r Report) Unready() error {
	if r.Ready {
		return nil
	}
	return errors.New(r.Awaited)
}

// Connect is one attempt of a tcp check. docker-proxy accepts each connection to a published port, so the container must accept one too.
func (r Report) Connect(ctx context.Context, address string) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	_ = conn.Close()
	asked := conn.RemoteAddr().(*net.TCPAddr).AddrPort()
	for _, f := range r.Forwards {
		if f.takes("tcp", asked) && len(f.To) > 0 && (asked.Addr().IsLoopback() || slices.Contains(localAddresses(), asked.Addr().Unmap())) {
			return f.connect(ctx)
		}
	}
	return nil
}

// connect tries all addresses at once, because the machine may not reach each network of the container.
func (f forward) connect(ctx context.Context) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error, len(f.To))
	for _, to := range f.To {
		go func() {
			conn, err := new(net.Dialer).DialContext(ctx, "tcp", to.String())
			if err == nil {
				_ = conn.Close()
			}
			results <- err
		}()
	}
	for range f.To {
		if err = <-results; err == nil {
			return nil
		}
	}
	return fmt.Errorf("only docker-proxy answers on port %d: %w", f.Port, err)
}

// MoreTime returns how long the start of a project without checks may go on from now, or 0. A project whose services all run
// is never killed, even with a start_timeout: plain compose would keep it, and its healthcheck may be wrong.
func (r Report) MoreTime(startTimeout time.Duration, first bool) time.Duration {
	switch {
	case r.Ready:
	case r.AllRun:
		return max(project.WaitForNeeded, r.StartTime)
	case startTimeout > 0 && first && r.FirstCheck > 0:
		return startTimeout + r.FirstCheck
	case startTimeout == 0 && first:
		return r.StartTime
	}
	return 0
}
