package embedded

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/regent/regent/bus/cred"
)

// Answer says how a probed address reacted.
type Answer int

// The answers of a probe.
const (
	NotAnswering Answer = iota // no voter answers there
	Accepts                    // the expected voter, with our cookie
	OtherCookie                // a server with another cookie or of another cluster
	WrongName                  // our cookie, but another voter
)

// Probe is the result of ProbePeer.
type Probe struct {
	Answer Answer
	Name   string // server name, if it has our cookie
	Err    error  // the reason, unless Answer is Accepts
}

// ProbePeer asks the cluster port at addr for its server name and compares it with want. The
// connection begins with a TLS handshake, in which both sides verify certificates. Then the server
// sends its INFO line. The probed server sees a route that opens and closes.
func ProbePeer(ctx context.Context, a *cred.Authority, addr, want string) Probe {
	name, err := readName(ctx, a, addr)
	p := Probe{Name: name, Err: err}
	op, _ := errors.AsType[*net.OpError](err)
	switch {
	case err == nil && name == want:
		p.Answer = Accepts
	case err == nil:
		p.Answer, p.Err = WrongName, fmt.Errorf("expected %s, found %s", want, name)
	case errors.As(err, new(*tls.CertificateVerificationError)), errors.As(err, new(x509.UnknownAuthorityError)),
		op != nil && op.Op == "remote error": // the server has refused our certificate
		p.Answer = OtherCookie
	}
	return p
}

func readName(ctx context.Context, a *cred.Authority, addr string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	leaf, err := a.NewLeaf("probe")
	if err != nil {
		return "", err
	}
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return "", err
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	defer func() { _ = conn.Close() }()
	line, err := bufio.NewReader(io.LimitReader(tls.Client(conn, a.TLSConfig(leaf)), 64<<10)).ReadString('\n')
	if err != nil {
		return "", err
	}
	var info struct {
		Name string `json:"server_name"`
	}
	body, ok := strings.CutPrefix(line, "INFO ")
	if !ok || json.Unmarshal([]byte(body), &info) != nil || info.Name == "" {
		return "", errors.New("not a cluster port")
	}
	return info.Name, nil
}
