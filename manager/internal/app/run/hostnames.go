package run

// A server with several sites refuses a request for a name that none of them has. It is healthy, and no restart changes its answer.

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"

	"github.com/regent/regent/policy"
)

// refusalsOfAName are the answers of nginx after certbot, Traefik, Django, Nextcloud and Apache.
var refusalsOfAName = []statusError{http.StatusBadRequest, http.StatusNotFound, http.StatusMisdirectedRequest}

// HealthProbe is a NetworkProbe that does not blame the app for the name in the check.
func HealthProbe(c policy.Check) Probe { return healthProbe(c, "", "80", "443") }

func healthProbe(c policy.Check, webPorts ...string) Probe {
	probe := NetworkProbe(c)
	page, err := url.Parse(c.HTTP)
	if err != nil {
		return probe
	}
	_, err = netip.ParseAddr(page.Hostname())
	namesNoSite := err == nil || page.Hostname() == "localhost"
	// Such a check only asks whether the web server answers. On another port is an app, whose first page may be meant.
	isFrontDoor := page.RequestURI() == "/" && slices.Contains(webPorts, page.Port())
	top := c
	top.HTTP = page.ResolveReference(&url.URL{Path: "/"}).String()
	probeTop := NetworkProbe(top)

	return func(ctx context.Context) error {
		err := probe(ctx)
		status, _ := errors.AsType[statusError](err)
		isRefusal := namesNoSite && slices.Contains(refusalsOfAName, status)
		switch {
		case isRefusal && isFrontDoor:
			return nil
		case isRefusal && errors.Is(probeTop(ctx), status), namesNoSite && isRefusedHandshake(err):
			return notChecked("the server refuses it (%v). Correct its URL: the path, or the name of the site", err)
		case isAboutTheName(err):
			return notChecked("%v", err)
		}
		return err
	}
}

// notChecked does not wrap the cause, because a timeout in it would count as one of the app.
func notChecked(format string, cause error) error {
	return fmt.Errorf("%w: "+format, policy.ErrNotChecked, cause)
}

// isRefusedHandshake reports whether the server has sent a TLS alert.
func isRefusedHandshake(err error) bool {
	failed, ok := errors.AsType[*net.OpError](err)
	return ok && failed.Op == "remote error"
}

func isAboutTheName(err error) bool {
	_, isUnknown := errors.AsType[*net.DNSError](err)
	_, isNotCertified := errors.AsType[x509.HostnameError](err)
	return isUnknown || isNotCertified
}
