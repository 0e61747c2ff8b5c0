package stream

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/kit/embeddedtest"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/virtual"
)

type handler = func(context.Context, node.Name, net.Conn)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func listen(t testing.TB, nc *nats.Conn, self node.Name, serve handler, change ...func(*Settings)) *Endpoint {
	t.Helper()
	s := Settings{nc, "test", self, cred.NewCurrentAuthority(embeddedtest.Authority(t)), slog.New(slog.DiscardHandler)}
	for _, f := range change {
		f(&s)
	}
	e, err := Listen(s, serve)
	check(t, err)
	t.Cleanup(e.Close)
	check(t, nc.Flush())
	return e
}

func dial(t testing.TB, from *Endpoint, to node.Name) net.Conn {
	t.Helper()
	c, err := from.Dial(t.Context(), to)
	check(t, err)
	return c
}

func random(size int) []byte {
	b := make([]byte, size)
	rand.Read(b)
	return b
}

func echo(_ context.Context, _ node.Name, c net.Conn) { _, _ = io.Copy(c, c) }

func greet(_ context.Context, peer node.Name, c net.Conn) { _, _ = io.WriteString(c, string(peer)) }

func sends(data []byte) handler {
	return func(_ context.Context, _ node.Name, c net.Conn) { _, _ = c.Write(data) }
}

func fetch(t testing.TB, from *Endpoint, to node.Name) ([]byte, error) {
	c, err := from.Dial(t.Context(), to)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return io.ReadAll(c)
}

func expectEcho(t *testing.T, c net.Conn, size int) {
	t.Helper()
	want, got := random(size), make([]byte, size)
	written := async.Go(func() { _, _ = c.Write(want) })
	if _, err := io.ReadFull(c, got); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the echo differs: %v", err)
	}
	<-written
}

func TestLeastRightsAndSmallMessages(t *testing.T) {
	least := cred.Least("test", "", "")
	s := natstest.Start(t, &server.Options{MaxPayload: 4000, MaxSubs: 1, Users: []*server.User{{
		Username: "node", Password: "secret",
		Permissions: &server.Permissions{
			Publish:   &server.SubjectPermission{Allow: least.Publish, Deny: least.PublishDeny},
			Subscribe: &server.SubjectPermission{Allow: least.Subscribe},
		},
	}}})
	login := nats.UserInfo("node", "secret")
	a := listen(t, natstest.Connect(t, s.ClientURL(), login), "n@a", nil)
	if _, err := a.Dial(t.Context(), "n@b.example"); !errors.Is(err, ErrNotListening) {
		t.Errorf("before the node listens: %v", err)
	}
	listen(t, natstest.Connect(t, s.ClientURL(), login), "n@b.example", echo)
	expectEcho(t, dial(t, a, "n@b.example"), 3*unreadMax)
}

func TestOnlyNodesAreAdmitted(t *testing.T) {
	own := embeddedtest.Authority(t)
	ofLogin := func(l *cred.Login, err error) tls.Certificate {
		check(t, err)
		cert, err := l.TLS().GetClientCertificate(nil)
		check(t, err)
		return *cert
	}
	ofNode := func(a *cred.Authority, name string) tls.Certificate {
		cert, err := a.NewLeaf(name)
		check(t, err)
		return cert
	}
	url := natstest.Start(t, &server.Options{}).ClientURL()
	a := listen(t, natstest.Connect(t, url), "n@a", greet)
	for name, cert := range map[string]tls.Certificate{
		"the node":       ofNode(own, "n@b"),
		"another node":   ofNode(own, "n@c"),
		"another cookie": ofNode(embeddedtest.OtherAuthority(t), "n@b"),
		"app":            ofLogin(own.NewLogin(cred.Grant{Name: "n@b", App: "n@b"})),
		"viewer":         ofLogin(own.NewLogin(cred.Grant{Name: "n@b", Role: access.Viewer})),
		"operator":       ofLogin(own.NewLogin(cred.Grant{Name: "n@b", Role: access.Operator})),
		"all rights":     ofLogin(own.LoginOf(cred.Cluster)),
	} {
		t.Run(name, func(t *testing.T) {
			b := listen(t, natstest.Connect(t, url), "n@b", greet)
			b.tls = own.TLSConfig(cert)
			for from, to := range map[*Endpoint]node.Name{a: "n@b", b: "n@a"} {
				want := ""
				if name == "the node" {
					want = string(from.settings.Self)
				}
				got, err := fetch(t, from, to)
				if string(got) != want || (err != nil) != (want == "") {
					t.Errorf("%s says %q, %v", to, got, err)
				}
			}
		})
	}
}

func TestCookieChange(t *testing.T) {
	url := natstest.Start(t, &server.Options{}).ClientURL()
	a := listen(t, natstest.Connect(t, url), "n@a", echo)
	b := listen(t, natstest.Connect(t, url), "n@b", echo)
	early := dial(t, a, "n@b")
	old, fresh := embeddedtest.Authority(t), embeddedtest.OtherAuthority(t)
	for _, step := range []*cred.Authority{old.Accepting(fresh), fresh.Accepting(old), fresh} {
		for _, e := range []*Endpoint{a, b} {
			e.settings.Keys.Set(step)
			expectEcho(t, dial(t, a, "n@b"), 10)
			expectEcho(t, dial(t, b, "n@a"), 10)
		}
	}
	expectEcho(t, early, 10)
}

// The two ends use different subjects here, and the test carries their messages. It spoils each message in turn.
func TestSpoiledMessages(t *testing.T) {
	virtual.Test(t, func(t *testing.T, s *virtual.Server) {
		want := bytes.Repeat([]byte("a secret "), 700)
		a := listen(t, s.Link().Connect(t), "n@a", nil)
		b := listen(t, s.Link().Connect(t), "n@b", sends(want), func(s *Settings) { s.Cluster = "far" })
		carrier := s.Link().Connect(t)
		across := strings.NewReplacer(".test.node.n=40b", ".far.node.n=40b", ".far.node.n=40a", ".test.node.n=40a")
		for name, spoil := range map[string]func(frame) []frame{
			"lost":      func(frame) []frame { return nil },
			"doubled":   func(f frame) []frame { return []frame{f, f} },
			"early end": func(f frame) []frame { return []frame{{kind: kindEnd, sent: f.sent}} },
			"too far":   func(f frame) []frame { return []frame{{kindData, f.sent, 1 << 63, 1 << 63, nil}, f} },
			"forged":    func(f frame) []frame { return []frame{{f.kind, f.sent, f.received, f.read, random(len(f.payload))}, f} },
		} {
			var countdown atomic.Int64
			sub, err := carrier.Subscribe("regent.>", func(m *nats.Msg) {
				to := across.Replace(m.Subject)
				if to == m.Subject {
					return
				}
				if bytes.Contains(m.Data, []byte("a secret")) {
					t.Error("the server can read the stream")
				}
				f, _ := parseFrame(m.Data)
				frames := []frame{f}
				if countdown.Add(-1) == 0 {
					frames = spoil(f)
				}
				for _, f := range frames {
					_ = carrier.Publish(to, f.appendTo(nil))
				}
			})
			check(t, err)
			check(t, carrier.Flush())
			for n := int64(1); countdown.Load() <= 0; n++ {
				countdown.Store(n)
				got, err := fetch(t, a, "n@b")
				mayBreak := name != "doubled" && countdown.Load() <= 0
				if !bytes.HasPrefix(want, got) || err == nil && len(got) < len(want) || err != nil && !mayBreak {
					t.Errorf("message %d %s: %d bytes, %v", n, name, len(got), err)
				}
				time.Sleep(10 * time.Second)
				expectIdle(t, a, b)
			}
			check(t, sub.Unsubscribe())
		}
	})
}

func expectIdle(t *testing.T, endpoints ...*Endpoint) {
	t.Helper()
	for _, e := range endpoints {
		e.mu.Lock()
		if len(e.pipes) > 0 {
			t.Errorf("%s still has %d pipes", e.settings.Self, len(e.pipes))
		}
		for name, p := range e.peers {
			if p.window.Busy() {
				t.Errorf("%s still has bytes on their way to %s", e.settings.Self, name)
			}
		}
		e.mu.Unlock()
	}
}

func TestEnds(t *testing.T) {
	virtual.Test(t, func(t *testing.T, s *virtual.Server) {
		link, served := s.Link(), make(chan error)
		a := listen(t, s.Link().Connect(t), "n@a", nil)
		b := listen(t, link.Connect(t), "n@b", func(ctx context.Context, _ node.Name, c net.Conn) {
			<-ctx.Done()
			_, err := io.ReadAll(c)
			served <- err
		})
		for _, end := range []struct {
			name   string
			do     func(c net.Conn, cancel func())
			within time.Duration
			want   error
		}{
			{"cancel", func(_ net.Conn, cancel func()) { cancel() }, 2 * virtual.RoundTrip, errEnded},
			{"close and cancel", func(c net.Conn, cancel func()) {
				_, _ = c.Write(random(unsentMax))
				c.Close()
				cancel()
			}, 9 * time.Second, nil},
			{"cut", func(net.Conn, func()) { link.Cut() }, 9 * time.Second, errSilent},
		} {
			ctx, cancel := context.WithCancel(t.Context())
			c, err := a.Dial(ctx, "n@b")
			check(t, err)
			check(t, c.SetDeadline(time.Now().Add(time.Minute)))
			if _, err := io.ReadAll(c); !errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("an idle stream: %v", err)
			}
			check(t, c.SetDeadline(time.Time{}))
			began := time.Now()
			end.do(c, cancel)
			_, here := io.ReadAll(c)
			there := <-served
			if here == nil || !errors.Is(there, end.want) || time.Since(began) > end.within {
				t.Errorf("%s: %v here and %v there, after %v", end.name, here, there, time.Since(began))
			}
			time.Sleep(time.Second)
			expectIdle(t, a, b)
		}
	})
}

func TestSlowReader(t *testing.T) {
	virtual.Test(t, func(t *testing.T, s *virtual.Server) {
		const pieces, size = 200, 10_000
		var written atomic.Int64
		a := listen(t, s.Link().Connect(t), "n@a", nil)
		listen(t, s.Link().Connect(t), "n@b", func(_ context.Context, _ node.Name, c net.Conn) {
			for range pieces {
				n, _ := c.Write(make([]byte, size))
				written.Add(int64(n))
			}
		})
		slow := dial(t, a, "n@b")
		time.Sleep(time.Minute)
		if written.Load() > unreadMax {
			t.Errorf("%d bytes wait for the reader", written.Load())
		}
		began := time.Now()
		if got, err := fetch(t, a, "n@b"); err != nil || len(got) != pieces*size || time.Since(began) > time.Second {
			t.Errorf("another stream gets %d bytes in %v: %v", len(got), time.Since(began), err)
		}
		for range 4 {
			_, err := io.CopyN(io.Discard, slow, pieces*size/4)
			check(t, err)
			time.Sleep(time.Minute)
		}
		if rest, err := io.ReadAll(slow); err != nil || len(rest) > 0 {
			t.Errorf("at the end: %d bytes, %v", len(rest), err)
		}
	})
}

// slowLink sends 10 Mbit/s, behind an endless queue.
type slowLink struct {
	net.Conn
	queue chan []byte
}

func (l slowLink) InProcessConn() (net.Conn, error) { return l, nil }

func (l slowLink) Write(b []byte) (int, error) {
	l.queue <- bytes.Clone(b)
	return len(b), nil
}

func (l slowLink) carry(ctx context.Context) {
	for {
		select {
		case b := <-l.queue:
			time.Sleep(time.Duration(len(b)) * 800 * time.Nanosecond)
			_, _ = l.Conn.Write(b)
		case <-ctx.Done():
			return
		}
	}
}

func TestSixtyStreamsOnASlowLink(t *testing.T) {
	virtual.Test(t, func(t *testing.T, s *virtual.Server) {
		socket, err := s.Link().InProcessConn()
		check(t, err)
		link := slowLink{socket, make(chan []byte, 1<<16)}
		t.Cleanup(async.Start(context.Background(), link.carry))
		nc := natstest.Connect(t, "", nats.InProcessServer(link))
		want := random(250_000) // all streams together need the link for 12 s
		listen(t, nc, "n@a", sends(want))
		var streams sync.WaitGroup
		began := time.Now()
		for _, name := range []node.Name{"n@b", "n@c"} {
			e := listen(t, s.Link().Connect(t), name, nil)
			for range 30 {
				streams.Go(func() {
					if got, err := fetch(t, e, "n@a"); err != nil || !bytes.Equal(got, want) {
						t.Errorf("%d bytes, %v", len(got), err)
					}
				})
			}
		}
		var longest time.Duration
		for done := async.Go(streams.Wait); !async.Closed(done); {
			trip, err := nc.RTT()
			check(t, err)
			longest = max(longest, trip)
		}
		if took := time.Since(began); longest > 150*time.Millisecond || took > 14*time.Second {
			t.Errorf("the streams took %v, and a ping up to %v", took, longest)
		}
	})
}

// BenchmarkStream sends through the servers of two voters.
func BenchmarkStream(b *testing.B) {
	voters := embeddedtest.StartCluster(b, 3)
	from := listen(b, voters.Conn(0), "n@a", nil)
	listen(b, voters.Conn(1), "n@b", func(_ context.Context, _ node.Name, c net.Conn) { _, _ = io.Copy(io.Discard, c) })
	time.Sleep(time.Second) // the other server learns of the subscription
	c, piece := dial(b, from, "n@b"), random(32<<10)
	b.SetBytes(int64(len(piece)))
	for b.Loop() {
		_, err := c.Write(piece)
		check(b, err)
	}
}
