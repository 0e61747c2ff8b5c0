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
	"github.com/regent/regent/internal/resolve"
)

// ErrOtherCookie means that a probed server has another cookie or belongs to another cluster.
var ErrOtherCookie = errors.New("other cookie or other cluster")

// probeName is the name in the certificate of a probe.
const probeName = "probe"

// ProbePeer returns the name of the voter whose cluster port is at addr. Both sides verify
// certificates. The probed server sees a route that opens and closes.
func ProbePeer(ctx context.Context, a *cred.Authority, addr string) (name string, err error) {
	name, err = readName(ctx, a, addr)
	op, _ := errors.AsType[*net.OpError](err)
	theyRefuse := op != nil && op.Op == "remote error" // crypto/tls exports no type for this
	weRefuse := errors.As(err, new(*tls.CertificateVerificationError)) || errors.As(err, new(x509.UnknownAuthorityError))
	if theyRefuse || weRefuse {
		return "", fmt.Errorf("%w: %w", ErrOtherCookie, err)
	}
	return name, err
}

func readName(ctx context.Context, a *cred.Authority, addr string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	leaf, err := a.NewLeaf(probeName)
	if err != nil {
		return "", err
	}
	conn, err := resolve.Dial(ctx, addr)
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
