package web

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Who can reach the page, and under which names?

// Exposure opens the page to other machines. With the zero Exposure, only this machine can use the page.
type Exposure struct {
	Cert, Key string // files for TLS; they are read again every few seconds, so a new certificate needs no restart

	// Hosts are further names of the page, each HOST or HOST:PORT. Those in the certificate need not be listed. Without a
	// certificate, these are the names of a proxy that adds TLS, and that runs on the same machine.
	Hosts []string
}

// Check returns an error that names the flags.
func (e Exposure) Check() error {
	if (e.Cert == "") != (e.Key == "") {
		return errors.New("--http-cert and --http-key need each other")
	}
	for _, host := range e.Hosts {
		if u, err := url.Parse("https://" + host); err != nil || u.Host != host || u.Hostname() == "" {
			return fmt.Errorf("--http-host %q: expected HOST or HOST:PORT", host)
		}
	}
	if e.Cert != "" {
		if _, err := tls.LoadX509KeyPair(e.Cert, e.Key); err != nil {
			return fmt.Errorf("--http-cert and --http-key: %w", err)
		}
	}
	return nil
}

// Listener is the socket of a page.
type Listener struct {
	net.Listener
	exposure Exposure
	cert     atomic.Pointer[tls.Certificate] // nil: no TLS
	loading  sync.Mutex
	loaded   time.Time
}

// Listen opens an address, HOST:PORT.
func Listen(address string, e Exposure) (_ *Listener, err error) {
	l := &Listener{exposure: e}
	if e.Cert != "" {
		if _, err := l.certificate(nil); err != nil {
			return nil, err
		}
	}
	if l.Listener, err = net.Listen("tcp", address); err != nil {
		return nil, err
	}
	if e.Cert != "" {
		// No HTTP/2: with one request for each connection, the limit on connections also limits the work that strangers can cause.
		l.Listener = tls.NewListener(l.Listener, &tls.Config{GetCertificate: l.certificate})
	}
	return l, nil
}

const certificateAge = 10 * time.Second

func (l *Listener) certificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	if l.loading.TryLock() {
		defer l.loading.Unlock()
		if time.Since(l.loaded) > certificateAge {
			cert, err := tls.LoadX509KeyPair(l.exposure.Cert, l.exposure.Key)
			if l.loaded = time.Now(); err == nil {
				l.cert.Store(&cert)
			} else if l.cert.Load() == nil { // otherwise somebody may be replacing the files
				return nil, err
			}
		}
	}
	return l.cert.Load(), nil
}

// ErrNoTLS means that browsers can't use an address.
var ErrNoTLS = errors.New("other machines can use the page only with TLS. Add --http-cert FILE and --http-key FILE")

// URL returns the address of the page for a browser, without a slash at the end.
func (l *Listener) URL() (string, error) {
	addr, cert := l.Addr().(*net.TCPAddr), l.cert.Load()
	scheme, host, port := "http", addr.IP.String(), fmt.Sprint(addr.Port)
	if addr.IP.IsUnspecified() {
		host = "127.0.0.1"
	}
	switch hosts := l.exposure.Hosts; {
	case cert == nil && !isLoopback(host):
		return "", ErrNoTLS
	case cert == nil && len(hosts) > 0:
		return "https://" + hosts[0], nil
	case len(hosts) > 0:
		named := url.URL{Host: hosts[0]}
		scheme, host, port = "https", named.Hostname(), cmp.Or(named.Port(), port)
	case cert != nil:
		scheme, host = "https", cmp.Or(nameIn(cert), host)
	}
	return scheme + "://" + net.JoinHostPort(host, port), nil
}

// nameIn returns the first name of a certificate that a browser can open, or "".
func nameIn(cert *tls.Certificate) string {
	for _, name := range cert.Leaf.DNSNames {
		if !strings.Contains(name, "*") {
			return name
		}
	}
	if ips := cert.Leaf.IPAddresses; len(ips) > 0 {
		return ips[0].String()
	}
	return ""
}

// refusal says why a request may not reach the page, or is nil. The check of the Host header keeps out a foreign web site whose
// name points to this machine.
func (l *Listener) refusal(r *http.Request) error {
	host, cert := hostOf(r.Host), l.cert.Load()
	switch {
	case r.TLS == nil && !isLoopback(hostOf(r.RemoteAddr)):
		return ErrNoTLS
	case isLoopback(host), cert != nil && cert.Leaf.VerifyHostname(host) == nil:
		return nil
	case slices.ContainsFunc(l.exposure.Hosts, func(allowed string) bool { return hostOf(allowed) == host }):
		return nil
	}
	return errors.New("the page does not answer under this name. To allow the name, add --http-host NAME")
}

func hostOf(address string) string { return strings.ToLower((&url.URL{Host: address}).Hostname()) }

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }
