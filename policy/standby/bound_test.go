package standby

import (
	"net/netip"
	"slices"
	"strings"
	"testing"
)

func socketsOf(text string) (all []Socket) {
	for word := range strings.FieldsSeq(text) {
		protocol, address, _ := strings.Cut(word, "/")
		all = append(all, Socket{protocol, netip.MustParseAddrPort(address)})
	}
	return all
}

func TestWhichSocketsCollide(t *testing.T) {
	for pair, want := range map[string]bool{
		"tcp/0.0.0.0:80 tcp/0.0.0.0:80":     true,
		"tcp/10.0.0.9:80 tcp/0.0.0.0:80":    true,
		"tcp/[::]:80 tcp/127.0.0.1:80":      true,
		"tcp/0.0.0.0:80 tcp/[::1]:80":       false,
		"tcp/0.0.0.0:80 tcp/0.0.0.0:81":     false,
		"tcp/0.0.0.0:53 udp/0.0.0.0:53":     false,
		"udp/10.0.0.9:53 udp/127.0.0.53:53": false,
	} {
		if s := socketsOf(pair); s[0].Collides(s[1]) != want || s[1].Collides(s[0]) != want {
			t.Errorf("%s: want %v", pair, want)
		}
	}
}

func TestSharedPortsNeedNotBeFree(t *testing.T) {
	b := NewBound("a@a", "a", socketsOf("tcp/[::]:443 udp/0.0.0.0:5353 udp/0.0.0.0:67 tcp/[::]:80 tcp/[::]:80"), socketsOf("udp/0.0.0.0:67"))
	if !slices.Equal(b.Sockets, socketsOf("tcp/[::]:80 tcp/[::]:443")) {
		t.Errorf("got %v", b.Sockets)
	}
	if text := TakenText(b.Sockets); !strings.Contains(text, "80/tcp and 443/tcp") {
		t.Errorf("got %q", text)
	}
	if r := (Record{Bound: NewBound("a@a", "a", nil, nil)}); !r.Equal(Record{}) {
		t.Errorf("an app without ports causes a write: %v", r)
	}
}
