package embedded

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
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
	Name      string          // the node's name; it must never change, because raft identifies the voter by it
	Authority *cred.Authority // the keys and the name of the cluster
	DataDir   string          // created if missing; for this server only
	Hosts     []string        // names and addresses by which others dial this server, for its certificate

	ClientListen     string // host:port to bind; port 0 takes a free port
	ClientAdvertise  string // host:port announced to clients; empty: the bound address
	ClusterListen    string // host:port to bind
	ClusterAdvertise string // host:port announced to other voters; empty: the bound address

	// Voters are all voters, including this one. At the first start they are an odd number, and the same
	// list on every voter. A single voter without ClusterListen runs standalone, and can never get others.
	Voters     []Peer
	OnlyVoters bool     // the cluster has booted before; the cluster port refuses servers that are not in Voters
	Joins      []string // for a new voter of a running cluster: the voters that it joins
	NoNodes    bool     // see RefuseNodes

	// AdmitDisk decides about each route to another voter, by the DiskID of both. It is called by several goroutines.
	AdmitDisk func(ownID, voter, theirID string) error

	OnPeer    func(name string, up bool) // called when a route to another voter opens or closes; must not block
	OnRefusal func(RefusalCause)         // called for each refusal, by several goroutines; must return soon
	Apps      func() []string            // the cluster's apps; other names get only a limited number of accounts
	Revoked   []string                   // see Revoke
	Logger    *slog.Logger               // nil: no log
	Lease     time.Duration              // lease of the nodes; a longer lease makes elections slower, up to 4 to 9 s
}

// ErrOptions is wrapped by errors about Options.
var ErrOptions = errors.New("invalid server options")

func (o *Options) clustered() bool {
	return len(o.Voters) > 1 || len(o.Voters) == 1 && o.ClusterListen != ""
}

func (o *Options) validate() error {
	_, clientPort := splitAddr(o.ClientListen)
	_, clusterPort := splitAddr(o.ClusterListen)
	switch n := len(o.Voters); {
	case o.Name == "" || o.Authority == nil || o.DataDir == "":
		return errors.New("name, authority and data directory are required")
	case clientPort < 0:
		return fmt.Errorf("client listen address %q: expected host:port", o.ClientListen)
	case n > 0 && n%2 == 0 && !o.OnlyVoters:
		return fmt.Errorf("%d voters are no safer than %d; expected an odd number", n, n-1)
	case n > 0 && !slices.ContainsFunc(o.Voters, func(p Peer) bool { return p.Name == o.Name }):
		return fmt.Errorf("%s is not among the voters", o.Name)
	case !o.clustered():
		return nil
	case clusterPort <= 0:
		return fmt.Errorf("cluster listen address %q: expected host:port", o.ClusterListen)
	}
	for i, p := range o.Voters {
		if _, port := splitAddr(p.ClusterAddr); port <= 0 {
			return fmt.Errorf("cluster address %q of %s: expected host:port", p.ClusterAddr, p.Name)
		}
		if slices.ContainsFunc(o.Voters[:i], func(q Peer) bool { return q.Name == p.Name || q.ClusterAddr == p.ClusterAddr }) {
			return fmt.Errorf("voter %s (%s) is named twice", p.Name, p.ClusterAddr)
		}
	}
	return nil
}

// splitAddr returns the port -1 if addr is not host:port.
func splitAddr(addr string) (host string, port int) {
	host, text, _ := net.SplitHostPort(addr) // after an error, text is empty
	n, err := strconv.ParseUint(text, 10, 16)
	if err != nil {
		return "", -1
	}
	return host, int(n)
}

// writeDeadline closes a connection that accepts no data for this long. Pings would close it after
// about the same time.
const writeDeadline = 2 * time.Second

// diskMax is so large that it never limits anything. By default JetStream takes three quarters of
// the disk space that is free at its start. Beyond that it refuses all writes, lease renewals too,
// even if more space becomes free later.
const diskMax = 1 << 60 // bytes

func (o *Options) serverOptions(accounts *accounts, admit func(tls.ConnectionState) error) (*server.Options, error) {
	leaf := func(a *cred.Authority) (tls.Certificate, error) { return a.NewLeaf(o.Name, o.Hosts...) }
	_, badLeaf := leaf(o.Authority)
	token, noToken := o.Authority.OperatorJWT()
	operator, badToken := jwt.DecodeOperatorClaims(token)
	if err := cmp.Or(badLeaf, noToken, badToken); err != nil {
		return nil, err
	}
	if err := accounts.storeAll(); err != nil {
		return nil, err
	}
	host, port := splitAddr(o.ClientListen)
	so := &server.Options{
		ServerName:      o.Name,
		Host:            host,
		Port:            cmp.Or(port, server.RANDOM_PORT),
		ClientAdvertise: o.ClientAdvertise,
		NoSigs:          true,

		TrustedOperators: []*jwt.OperatorClaims{operator},
		AccountResolver:  accounts,
		SystemAccount:    o.Authority.Identity().System,
		TLS:              true,
		TLSVerify:        true,
		TLSConfig:        accounts.current.TLSConfig(leaf, nil),
		TLSTimeout:       5,    // seconds; hosts may be busy
		AllowNonTLS:      true, // clientPort has done the TLS already

		PingInterval:  time.Second,
		MaxPingsOut:   2,
		WriteDeadline: writeDeadline,
		MaxPending:    32 << 20, // several clients that don't read must not fill the memory
		// When a server forwards a message, one protocol line lists all its queue groups. nats-server
		// closes the connection between the servers if that line exceeds 16 times this limit. So the
		// limit is high. filter.go has a lower limit for clients.
		MaxControlLine: 1 << 20,
		// By default the server remembers 10,000 closed connections, each with its login and its subscriptions.
		// A monitor that runs a command every few seconds would fill 90 MB. 0 means that default.
		MaxClosedClients: 1,

		JetStream:              true,
		StoreDir:               o.DataDir,
		JetStreamMaxStore:      diskMax,
		JetStreamLimits:        server.JSLimitOpts{Duplicates: 10 * time.Minute}, // message ids are kept in memory
		SyncAlways:             true,
		DisableJetStreamBanner: true,
	}
	if !o.clustered() {
		return so, nil
	}
	host, port = splitAddr(o.ClusterListen)
	admitRoute := func(cs tls.ConnectionState) error {
		<-accounts.loaded
		if err := rejectClientCerts(cs); err != nil {
			return err
		}
		return admit(cs)
	}
	so.Cluster = server.ClusterOpts{
		Name:          o.Authority.Cluster(),
		Host:          host,
		Port:          port,
		Advertise:     o.ClusterAdvertise,
		TLSConfig:     accounts.current.TLSConfig(leaf, admitRoute),
		TLSTimeout:    so.TLSTimeout,
		PingInterval:  time.Second,
		MaxPingsOut:   3, // a route outlasts every pause that a lease outlasts. Elections don't wait for a silent route to close
		WriteDeadline: writeDeadline,
		PoolSize:      1, // apps and people share one connection; the system account has its own connection
		// The cluster's account gets its own connection too: an app can make the server close the shared one.
		PinnedAccounts: []string{o.Authority.Identity().Cluster},
	}
	// List this voter too: before the first election, nats-server takes the number of configured routes
	// as the size of the cluster.
	for _, p := range o.Voters {
		so.Routes = append(so.Routes, &url.URL{Scheme: "nats-route", Host: p.ClusterAddr})
	}
	return so, nil
}

// diskDomain ends a made-up host name in a server's certificate, which begins with the server's DiskID. So
// another voter knows the ID before the route carries any vote.
const diskDomain = ".disk.regent.invalid"

// admitVoter refuses former voters. JetStream would make any server with a route a member again.
func (s *Server) admitVoter(cs tls.ConnectionState) error {
	name := cs.PeerCertificates[0].Subject.CommonName
	if list := s.voters.Load(); list.only && name != probeName && !list.has(name) {
		return fmt.Errorf("%s is not a voter", name)
	}
	for _, host := range cs.PeerCertificates[0].DNSNames {
		if id, ok := strings.CutSuffix(host, diskDomain); ok && s.options.AdmitDisk != nil {
			return s.options.AdmitDisk(s.DiskID(), name, id)
		}
	}
	return nil
}

// rejectClientCerts refuses client certificates at the cluster port, because a server trusts everything
// that other servers send there.
func rejectClientCerts(cs tls.ConnectionState) error {
	if !cred.IsServer(cs.PeerCertificates[0]) {
		return errors.New("the certificate belongs to a client, not to a server")
	}
	return nil
}
