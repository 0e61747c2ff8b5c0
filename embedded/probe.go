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
	NotAnswering Answer = iota // nobody listens or answers
	Accepts                    // the expected voter, with our cookie
	OtherCookie                // a server with another cookie or of another cluster
	WrongName                  // our cookie, but another voter
	NotAVoter                  // something other than a cluster port
)

var answerText = [...]string{
	NotAnswering: "not answering",
	Accepts:      "accepts",
	OtherCookie:  "refused: other cookie",
	WrongName:    "another server listens there",
	NotAVoter:    "not a cluster port",
}

func (a Answer) String() string { return answerText[a] }

// Probe is the result of ProbePeer.
type Probe struct {
	Answer Answer
	Name   string // server name, if it has our cookie
	Err    error  // the reason, unless Answer is Accepts
}

const probeMax = 2 * time.Second

// infoMax is larger than any INFO line.
const infoMax = 64 << 10

// ProbePeer asks the cluster port at addr for its server name and compares it with want. The
// connection begins with a TLS handshake, in which both sides verify certificates. Then the server
// sends its INFO line. The probed server sees a route that opens and closes.
func ProbePeer(ctx context.Context, a *cred.Authority, addr, want string) Probe {
	ctx, cancel := context.WithTimeout(ctx, probeMax)
	defer cancel()
	leaf, err := a.NewLeaf("probe")
	if err != nil {
		return Probe{Err: err}
	}
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return Probe{Err: err}
	}
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	defer func() { _ = conn.Close() }()
	return ask(ctx, tls.Client(conn, a.TLSConfig(leaf)), want)
}

func ask(ctx context.Context, conn *tls.Conn, want string) Probe {
	if err := conn.HandshakeContext(ctx); err != nil {
		return refusal(err)
	}
	name, err := readName(conn)
	if err != nil {
		return refusal(err)
	}
	p := Probe{Answer: Accepts, Name: name}
	if name != want {
		p.Answer = WrongName
		p.Err = fmt.Errorf("expected %s, found %s", want, name)
	}
	return p
}

// errNoInfo: the other side has our cookie but is not a voter.
var errNoInfo = errors.New("no INFO")

func readName(r io.Reader) (string, error) {
	line, err := bufio.NewReader(io.LimitReader(r, infoMax)).ReadString('\n')
	if err != nil {
		return "", err
	}
	var info struct {
		Name string `json:"server_name"`
	}
	body, ok := strings.CutPrefix(line, "INFO ")
	if !ok || json.Unmarshal([]byte(body), &info) != nil || info.Name == "" {
		return "", errNoInfo
	}
	return info.Name, nil
}

// refusal classifies an error of the handshake or of the first read. If the server refuses our
// certificate, the error arrives only with the first read.
func refusal(err error) Probe {
	p := Probe{Answer: NotAnswering, Err: err}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		p.Answer = OtherCookie
	} else if _, ok := errors.AsType[x509.UnknownAuthorityError](err); ok {
		p.Answer = OtherCookie
	} else if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
		p.Answer = OtherCookie // TLS alert
	} else if _, ok := errors.AsType[tls.RecordHeaderError](err); ok || errors.Is(err, errNoInfo) {
		p.Answer = NotAVoter
	}
	return p
}
