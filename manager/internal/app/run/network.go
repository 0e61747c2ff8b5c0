package run

// The checks http and tcp.

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"time"

	"github.com/regent/regent/policy"
)

// statusError is an HTTP status that does not pass.
type statusError int

func (e statusError) Error() string { return fmt.Sprintf("HTTP status %d", int(e)) }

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
			return statusError(reply.StatusCode)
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
