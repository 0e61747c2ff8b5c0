package run

// This file finds out whether an instance is ready, and whether it hangs. The state machine limits
// the time until it is ready: see policy/machine/ready.go.

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"iter"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"
	"unicode"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/pause"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

// Probe makes one attempt of a check. It returns when ctx ends, or earlier. Other nodes show its error,
// so the error must not quote a URL, arguments or output: they may contain passwords.
type Probe func(ctx context.Context) error

// unhealthy is the reason for a stop after failed health checks.
type unhealthy struct {
	error
	since time.Time // the last moment at which the app is known to have worked
}

// Watch runs the checks from MarkStarted until the instance begins to end. Call it before MarkStarted.
func (i *Instance) Watch(c policy.Checks, ready, health Probe) {
	if !c.Ready.IsSet() && !c.Health.IsSet() {
		return
	}
	i.awaitsReady = c.Ready.IsSet()
	i.endChecks = async.Start(i.ending, func(ctx context.Context) {
		if !async.Receive(ctx, i.executed) {
			return
		}
		if c.Ready.IsSet() && !i.awaitReady(ctx, c.Ready, ready) {
			return
		}
		if c.Health.IsSet() {
			i.whileAwake(ctx, func(ctx context.Context) {
				i.watchHealth(ctx, c, health)
				c.StartTimeout, c.Ready = c.StartLimit(), policy.Check{} // after a thaw, the app gets the time of a start again
			})
		}
	})
}

// EndChecks ends the checks. Call it as soon as the app has ended, so that no check mistakes the exit for
// a hang.
func (i *Instance) EndChecks() { i.endChecks() }

// Ready reports whether the start is complete, and the instance is not frozen and has not begun to end.
func (i *Instance) Ready() bool {
	return async.Closed(i.started) && !async.Closed(i.gone) && i.ending.Err() == nil && i.interrupted() == "" && i.Awake().Err() == nil
}

func (i *Instance) awaitReady(ctx context.Context, c policy.Check, probe Probe) bool {
	i.showCheck("not ready: no answer yet")
	if c.Notify {
		i.showCheck("not ready: the app has not sent READY=1")
	}
	for err := range attempts(ctx, c, probe, pause.Of(i.ending).Check) {
		if err == nil {
			i.showCheck("")
			close(i.started)
			return true
		}
		i.showCheck("not ready: " + err.Error())
	}
	return false
}

func (i *Instance) watchHealth(ctx context.Context, c policy.Checks, probe Probe) {
	health, began := policy.Health{}, time.Now()
	pauses := pause.Of(i.ending)
	paused := pauses.Total()
	for err := range attempts(ctx, c.Health, probe, pauses.Check) {
		total := pauses.Total()
		if !health.Passed { // pauses don't use up the time until the first check passes
			began = began.Add(total - paused)
		}
		paused = total
		if i.sitOut(ctx) { // the app gets the time of a start again, but no ready check runs
			health, began, c.StartTimeout, c.Ready = policy.Health{}, time.Now(), c.StartLimit(), policy.Check{}
			continue
		}
		if own := time.Duration(i.startTime.Load()); own > c.HealthGrace() {
			c.StartTimeout = own
		}
		var hangs bool
		health, hangs = c.CountHealth(health, err, time.Since(began))
		i.showHealth(health.Problem, err == nil)
		if hangs {
			i.end(unhealthy{errors.New(shortLine(health.Problem)), began.Add(health.WorkedAt)})
		}
	}
}

// MarkUnhealthy stops the instance as if its health checks had failed.
func (i *Instance) MarkUnhealthy(why string) { i.end(unhealthy{errors.New(why), time.Now()}) }

// Extend lets the start or the stop that is under way go on for at least d. Only one goroutine may call it.
func (i *Instance) Extend(d time.Duration) {
	until := &i.startUntil
	if i.ending.Err() != nil {
		until = &i.stopUntil
	}
	until.Store(max(until.Load(), int64(time.Since(i.launched)+d)))
	async.Offer(i.extended, struct{}{})
}

// AllowStartTime says that the app's own settings give a start this much time. The start may go on for at least d, and so may
// the wait for the first health check that passes. Call it instead of Extend, from one goroutine.
func (i *Instance) AllowStartTime(d time.Duration) {
	i.startTime.Store(int64(d))
	i.startUntil.Store(max(i.startUntil.Load(), int64(time.Since(i.launched)+d)))
	async.Offer(i.extended, struct{}{})
}

// Extended tells of calls of Extend and AllowStartTime. StartExtension then says how long the start may take in all.
func (i *Instance) Extended() <-chan struct{} { return i.extended }

// StartExtension returns 0 if the app has not asked for more time.
func (i *Instance) StartExtension() time.Duration { return time.Duration(i.startUntil.Load()) }

// Attempts yields the result of one attempt after the other, until ctx ends.
func Attempts(ctx context.Context, c policy.Check, probe Probe) iter.Seq[error] {
	return attempts(ctx, c, probe, func(_ context.Context, attempt func() error) error { return attempt() })
}

// attempts lets try() make each attempt, perhaps more than once.
func attempts(ctx context.Context, c policy.Check, probe Probe, try func(context.Context, func() error) error) iter.Seq[error] {
	attempt := func() error {
		limited, cancel := context.WithTimeout(ctx, c.Timeout)
		defer cancel()
		return probe(limited)
	}
	return func(yield func(error) bool) {
		for ctx.Err() == nil {
			err := try(ctx, attempt)
			if e, ok := errors.AsType[net.Error](err); ok && e.Timeout() {
				err = fmt.Errorf("no answer within the timeout (%v)", c.Timeout)
			}
			if ctx.Err() != nil || !yield(err) {
				return
			}
			async.Sleep(ctx, c.Interval)
		}
	}
}

// withChecks corrects the Result of an instance that never was ready, or was stopped because it hung.
func (i *Instance) withChecks(e Result) Result {
	i.EndChecks()
	if why, ok := errors.AsType[unhealthy](context.Cause(i.ending)); ok {
		e.Normal, e.Unhealthy, e.Reason = false, time.Since(why.since), why.Error()+"; "+e.Reason
		e.Cause.Kind = status.ExitUnhealthy
	}
	if e.Started && !async.Closed(i.started) {
		if !e.Normal {
			e.Status = cmp.Or(e.Status, -1)
		}
		e.NeverReady, e.Reason = true, "never ready: "+e.Reason
		e.Started, e.Normal, e.Err = false, false, errors.New(e.Reason)
	}
	return e
}

// Conditions delivers the instance's status text and check result whenever they change. A slow reader
// gets only the newest value.
func (i *Instance) Conditions() <-chan policy.Condition { return i.conditions }

// ShowStatus says what the instance waits for. Every role reads the text, so it must not come from the app.
func (i *Instance) ShowStatus(text string) {
	i.show(func(c *policy.Condition) { c.StatusText = shortLine(text) })
}

// ShowServices sets the states of the services of a Compose project.
func (i *Instance) ShowServices(text string) {
	i.show(func(c *policy.Condition) { c.Services = text })
}

// ShowAnnounce sets the result of the key "announce".
func (i *Instance) ShowAnnounce(state policy.AnnounceState, failure string) {
	i.show(func(c *policy.Condition) { c.Announce, c.AnnounceError = state, shortLine(failure) })
}

func (i *Instance) showCheck(text string) { i.showHealth(text, false) }

func (i *Instance) showHealth(text string, passed bool) {
	why := i.interrupted()
	i.show(func(c *policy.Condition) {
		c.Check, c.Interrupted, c.Healthy = shortLine(cmp.Or(why, text)), why != "", passed && why == ""
	})
}

func (i *Instance) show(change func(*policy.Condition)) {
	i.mu.Lock()
	defer i.mu.Unlock()
	before := i.condition
	if change(&i.condition); i.condition == before {
		return
	}
	select {
	case <-i.conditions: // drop the unread older condition
	default:
	}
	i.conditions <- i.condition
}

// shortLine makes a text from an app safe for heartbeats and terminals.
func shortLine(text string) string {
	const bytesMax = 200
	if len(text) > bytesMax {
		text = text[:bytesMax] + "…"
	}
	words := strings.FieldsFunc(strings.ToValidUTF8(text, ""), func(r rune) bool { return !unicode.IsPrint(r) })
	return strings.Join(words, " ")
}

// NetworkProbe returns the probe of an http or tcp check.
func NetworkProbe(c policy.Check) Probe {
	trust := trustOf(c)
	return func(ctx context.Context) error {
		if c.HTTP == "" {
			return connect(ctx, c.TCP)
		}
		config, err := trust(ctx)
		if err != nil {
			return fmt.Errorf("%w: %w", policy.ErrNotChecked, err)
		}
		err = get(ctx, c.HTTP, config)
		if withURL, ok := errors.AsType[*url.Error](err); ok {
			return withURL.Err
		} else if untrusted, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
			return fmt.Errorf("%w. See the keys ca_file and skip_verify", untrusted.Err)
		}
		return err
	}
}

// trustOf returns a function that says which certificates an https check accepts. The function reads the file each
// time, so a new CA needs no restart. A disk that hangs blocks only one thread, and not the end of the instance.
func trustOf(c policy.Check) func(context.Context) (*tls.Config, error) {
	var read chan error // nil: no read is under way
	var roots *x509.CertPool
	return func(ctx context.Context) (*tls.Config, error) {
		if c.CAFile == "" {
			return &tls.Config{InsecureSkipVerify: c.SkipVerify}, nil
		}
		if read == nil {
			read, roots = make(chan error, 1), x509.NewCertPool()
			go func() { read <- readCA(c.CAFile, roots) }()
		}
		select {
		case err := <-read:
			read = nil
			return &tls.Config{RootCAs: roots}, err
		case <-ctx.Done():
			return nil, errors.New("the disk of ca_file does not answer")
		}
	}
}

func readCA(path string, roots *x509.CertPool) error {
	file, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("ca_file: %w", err)
	}
	defer func() { _ = file.Close() }()
	const bytesMax = 4 << 20 // a wrong path must not fill the node's memory
	if text, err := io.ReadAll(io.LimitReader(file, bytesMax)); err != nil {
		return fmt.Errorf("ca_file: %w", err)
	} else if !roots.AppendCertsFromPEM(text) {
		return fmt.Errorf("ca_file: %s has no certificate in PEM format", path)
	}
	return nil
}

func connect(ctx context.Context, address string) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err == nil {
		_ = conn.Close()
	}
	return err
}

// get makes the request of an HTTP check, without a proxy. It follows no redirect, because the app could
// otherwise make the node request any URL. It avoids http.Client: if a server answers before it has read
// the request, that client fails, and prints the answer into the node's log.
func get(ctx context.Context, address string, config *tls.Config) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	request.Close = true
	u := request.URL
	if u.User != nil {
		password, _ := u.User.Password()
		request.SetBasicAuth(u.User.Username(), password)
	}
	dial, port := new(net.Dialer).DialContext, "80"
	if u.Scheme == "https" {
		dial, port = (&tls.Dialer{Config: config}).DialContext, "443"
	}
	conn, err := dial(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port)))
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	if err = request.Write(conn); err == nil {
		err = readAnswer(conn)
	}
	if err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	return nil
}

// readAnswer returns nil if an HTTP answer passes the check.
func readAnswer(conn io.Reader) error {
	const bytesMax = 64 << 10
	limited := &io.LimitedReader{R: conn, N: bytesMax}
	for answer := bufio.NewReader(limited); ; {
		reply, err := http.ReadResponse(answer, nil) // the caller closes the connection; Body.Close would read on
		switch {
		case err != nil && limited.N == 0:
			return fmt.Errorf("the HTTP header has exceeded %d bytes", bytesMax)
		case err != nil:
			return withoutQuotes(err)
		case reply.StatusCode/100 == 1 && reply.StatusCode != http.StatusSwitchingProtocols:
			continue // the final status follows
		case reply.StatusCode < 200 || reply.StatusCode > 399:
			return fmt.Errorf("HTTP status %d", reply.StatusCode)
		}
		if _, err := io.Copy(io.Discard, reply.Body); err != nil && limited.N > 0 { // a server may hang after the header
			return withoutQuotes(err)
		}
		return nil
	}
}

// withoutQuotes replaces the errors of the HTTP parser. They quote the answer, which may repeat the URL.
func withoutQuotes(err error) error {
	if network, ok := errors.AsType[*net.OpError](err); ok {
		return network
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.New("the server has closed the connection without a complete answer")
	}
	return errors.New("the answer is not valid HTTP")
}
