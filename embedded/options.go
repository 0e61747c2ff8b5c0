package embedded

import (
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/bus/cred"
)

// Peer is a voter as the other voters see it.
type Peer struct {
	Name        string // server name, which is the node's name
	ClusterAddr string // host:port of its cluster port, as other voters dial it
}

// Options describe one voter. Name, DataDir, ClientListen and Authority are required. ClusterListen
// is required if there are several voters.
type Options struct {
	Name      string          // the node's name; it must be unique and must never change
	Authority *cred.Authority // also has the cluster's name
	DataDir   string          // created if missing; for this server only
	Hosts     []string        // names and addresses by which others dial this server, for its certificate

	ClientListen     string // host:port to bind; port 0 takes a free port
	ClientAdvertise  string // host:port that clients are told; empty: the bound address
	ClusterListen    string // host:port to bind
	ClusterAdvertise string // host:port that voters are told; empty: the bound address

	// Voters are all voters, including this one: an odd number, and the same list on every voter.
	// With one voter or none, the server runs standalone.
	Voters []Peer

	// OnPeer, if set, is called when the route to another voter opens (up) or closes. The calls
	// come in order from one goroutine. OnPeer must return soon.
	OnPeer func(name string, up bool)

	// OnRefusal, if set, is called for each refused connection or request. Several goroutines may
	// call it at once. It must return soon.
	OnRefusal func(Refusal)

	// Apps returns the names of the cluster's apps. The server creates an account for each of these
	// apps, but only a limited number for other names. nil: no app is known.
	Apps func() []string

	// Revoked are the public keys of people's revoked logins; see Revoke.
	Revoked []string

	Logger *slog.Logger  // nil discards
	Lease  time.Duration // lease of the nodes; a longer lease makes elections slower, up to 4 to 9 s
}

// ErrOptions is wrapped by errors about Options.
var ErrOptions = errors.New("invalid server options")

// Pings find connections whose other end is paused or cut off. A route closes after two unanswered
// pings: 1.0 to 1.5 s, which is before the lease of a node on the other end can expire. A client's
// connection closes after 2 s.
const (
	clientPingEvery = time.Second
	routePingEvery  = 500 * time.Millisecond
	pingsOutMax     = 2
)

// writeDeadline closes a connection that accepts no data for this long. Pings would close it after
// about the same time.
const writeDeadline = 2 * time.Second

// tlsTimeout is long, because hosts may be busy.
const tlsTimeout = 5 * time.Second

func (o *Options) clustered() bool { return len(o.Voters) > 1 }

func (o *Options) validate() error {
	switch {
	case o.Name == "":
		return fmt.Errorf("%w: no name", ErrOptions)
	case o.Authority == nil:
		return fmt.Errorf("%w: no authority", ErrOptions)
	case o.DataDir == "":
		return fmt.Errorf("%w: no data directory", ErrOptions)
	}
	if _, _, err := splitAddr(o.ClientListen); err != nil {
		return fmt.Errorf("%w: client listen address: %w", ErrOptions, err)
	}
	return o.validateVoters()
}

func (o *Options) validateVoters() error {
	if len(o.Voters) > 0 && len(o.Voters)%2 == 0 {
		return fmt.Errorf("%w: %d voters are no safer than %d; expected an odd number", ErrOptions, len(o.Voters), len(o.Voters)-1)
	}
	if len(o.Voters) > 0 && !slices.ContainsFunc(o.Voters, func(p Peer) bool { return p.Name == o.Name }) {
		return fmt.Errorf("%w: %s is not among the voters", ErrOptions, o.Name)
	}
	if !o.clustered() {
		return nil
	}
	if _, port, err := splitAddr(o.ClusterListen); err != nil || port == 0 {
		return fmt.Errorf("%w: cluster listen address %q: expected host:port", ErrOptions, o.ClusterListen)
	}
	for i, p := range o.Voters {
		if _, port, err := splitAddr(p.ClusterAddr); err != nil || port == 0 {
			return fmt.Errorf("%w: cluster address %q of %s: expected host:port", ErrOptions, p.ClusterAddr, p.Name)
		}
		if slices.ContainsFunc(o.Voters[:i], func(q Peer) bool { return q.Name == p.Name || q.ClusterAddr == p.ClusterAddr }) {
			return fmt.Errorf("%w: voter %s (%s) is named twice", ErrOptions, p.Name, p.ClusterAddr)
		}
	}
	return nil
}

func splitAddr(addr string) (host string, port int, err error) {
	host, text, err := net.SplitHostPort(addr)
	if err != nil {
		return "", 0, err
	}
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return "", 0, fmt.Errorf("address %s: invalid port", addr)
	}
	return host, int(n), nil
}

// serverOptions translates o for nats-server.
func (o *Options) serverOptions(authority *cred.CurrentAuthority, accounts *accounts) (*server.Options, error) {
	host, port, err := splitAddr(o.ClientListen)
	if err != nil {
		return nil, err
	}
	leaf := func(a *cred.Authority) (tls.Certificate, error) { return a.NewLeaf(o.Name, o.Hosts...) }
	if _, err := leaf(authority.Get()); err != nil {
		return nil, err
	}
	so := &server.Options{
		ServerName:      o.Name,
		Host:            host,
		Port:            randomIfZero(port),
		ClientAdvertise: o.ClientAdvertise,
		NoSigs:          true,
		MaxControlLine:  controlLineMax,

		TLS:         true,
		TLSVerify:   true,
		TLSConfig:   authority.TLSConfig(leaf, nil),
		TLSTimeout:  tlsTimeout.Seconds(),
		AllowNonTLS: true, // clientPort has done the TLS already

		PingInterval:  clientPingEvery,
		MaxPingsOut:   pingsOutMax,
		WriteDeadline: writeDeadline,

		JetStream:              true,
		StoreDir:               o.DataDir, // JetStream adds its own directory
		JetStreamMaxStore:      diskMax,
		MaxPending:             pendingMax,
		JetStreamLimits:        server.JSLimitOpts{Duplicates: duplicatesMax},
		SyncAlways:             true,
		DisableJetStreamBanner: true,
	}
	if err := trust(so, authority.Get(), accounts); err != nil {
		return nil, err
	}
	if o.clustered() {
		return so, o.addCluster(so, authority.TLSConfig(leaf, serversOnly))
	}
	return so, nil
}

// randomIfZero: for nats-server 0 means its default port, and -1 means a free port.
func randomIfZero(port int) int {
	if port == 0 {
		return server.RANDOM_PORT
	}
	return port
}

// trust makes the server accept only the operator of a.
func trust(so *server.Options, a *cred.Authority, accounts *accounts) error {
	token, err := a.OperatorJWT()
	if err != nil {
		return fmt.Errorf("operator token: %w", err)
	}
	operator, err := jwt.DecodeOperatorClaims(token)
	if err != nil {
		return fmt.Errorf("operator token: %w", err)
	}
	so.TrustedOperators = []*jwt.OperatorClaims{operator}
	so.AccountResolver = accounts
	so.SystemAccount = a.Identity().System
	return nil
}

// addCluster adds a route to each voter, including this one. The first election waits for as many
// votes as there are routes. The server itself drops the route to its own address.
func (o *Options) addCluster(so *server.Options, config *tls.Config) error {
	host, port, err := splitAddr(o.ClusterListen)
	if err != nil {
		return err
	}
	so.Cluster = server.ClusterOpts{
		Name:          o.Authority.Cluster(),
		Host:          host,
		Port:          port,
		Advertise:     o.ClusterAdvertise,
		TLSConfig:     config,
		TLSTimeout:    tlsTimeout.Seconds(),
		PingInterval:  routePingEvery,
		MaxPingsOut:   pingsOutMax,
		WriteDeadline: writeDeadline,
		PoolSize:      1, // for apps and people; the system account has its own connection
		// So has the cluster's account. An app can make the server close the connection that it uses.
		PinnedAccounts: []string{o.Authority.Identity().Cluster},
	}
	for _, p := range o.Voters {
		so.Routes = append(so.Routes, &url.URL{Scheme: "nats-route", Host: p.ClusterAddr})
	}
	return nil
}

// errNotAServer refuses a client's certificate at the cluster port. A server trusts everything that
// other servers send there.
var errNotAServer = errors.New("the certificate is a client's")

func serversOnly(cs tls.ConnectionState) error {
	if !cred.IsServer(cs.PeerCertificates[0]) {
		return errNotAServer
	}
	return nil
}

// controlLineMax is large, because a server closes a route that carries a line of 16 times this
// size. A line names all queue groups of a message. For clients, the filter has a lower limit.
const controlLineMax = 1 << 20 // bytes

// pendingMax limits the data that the server keeps for a client that does not read. Several such
// clients must not fill the memory.
const pendingMax = 32 << 20 // bytes

// duplicatesMax limits how long a stream may remember message ids, because they are kept in memory.
const duplicatesMax = 10 * time.Minute

// diskMax is so large that it never limits anything. By default JetStream takes three quarters of
// the disk space that is free at its start. Beyond that it refuses all writes, lease renewals too,
// even if more space becomes free later.
const diskMax = 1 << 60 // bytes
