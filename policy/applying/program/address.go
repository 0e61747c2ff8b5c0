package program

// This file reads a list of peers: the field Peers of a program, or the flag --peers of "regent run".

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/regent/regent/internal/lazy"
)

const (
	defaultPort = 4222
	routeOffset = 2000 // from the port for clients to the port for the other voters
	portMax     = 65535 - routeOffset
)

var (
	hostName = lazy.Compile(`(?i)^[a-z0-9_][a-z0-9_.-]*$`)
	ipv6     = lazy.Compile(`(?i)^\[[0-9a-f]*:[0-9a-f]*:[0-9a-f:.]*\]$`)
	withPort = lazy.Compile(`^(\[.*\]|[^:]*):([^:]*)$`)
)

// Address says where a peer listens.
type Address struct {
	Host string // upper and lower case as in the list; an IPv6 address has brackets
	Port int
}

// ParseAddresses reads entries of the form HOST or HOST:PORT. No two may need the same port of a host.
func ParseAddresses(entries []string) ([]Address, error) {
	var all []Address
	usedBy := map[string]string{}
	for _, entry := range entries {
		a, err := parseAddress(entry)
		if err != nil {
			return nil, fmt.Errorf("the peer %q: %w", entry, err)
		}
		if slices.ContainsFunc(all, a.is) {
			return nil, fmt.Errorf("the peer %q is listed twice. Peers on one machine need different ports, as in \"127.0.0.1:5001\"", entry)
		}
		for _, address := range []string{a.ForClients(), a.ForVoters()} {
			address = strings.ToLower(address)
			if other, used := usedBy[address]; used {
				return nil, fmt.Errorf("the peers %q and %q both need %s, because each also uses its port plus %d. Choose another port", other, entry, address, routeOffset)
			}
			usedBy[address] = entry
		}
		all = append(all, a)
	}
	return all, nil
}

func parseAddress(entry string) (Address, error) {
	host, port := strings.TrimSpace(entry), defaultPort
	if parts := withPort.FindStringSubmatch(host); parts != nil {
		given, err := strconv.Atoi(parts[2])
		if err != nil || given < 1 || given > portMax {
			return Address{}, fmt.Errorf("expected HOST or HOST:PORT with a port from 1 to %d, because a peer also uses its port plus %d", portMax, routeOffset)
		}
		host, port = parts[1], given
	} else if ipv6.MatchString("[" + host + "]") {
		host = "[" + host + "]"
	}
	switch {
	case host == "0.0.0.0", host == "[::]":
		return Address{}, errors.New("expected the address at which the other peers reach this one")
	case !hostName.MatchString(host) && !ipv6.MatchString(host):
		return Address{}, errors.New(`expected a host name or an IP address, with or without a port, such as "a", "10.0.0.1:5001" or "[::1]:5001"`)
	}
	return Address{host, port}, nil
}

func (a Address) is(other Address) bool {
	return strings.EqualFold(a.Host, other.Host) && a.Port == other.Port
}

// ForClients returns HOST:PORT for the clients of the peer's NATS server.
func (a Address) ForClients() string { return a.Host + ":" + strconv.Itoa(a.Port) }

// ForVoters returns HOST:PORT for the other voters.
func (a Address) ForVoters() string { return a.Host + ":" + strconv.Itoa(a.Port+routeOffset) }
