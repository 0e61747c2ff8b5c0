//go:build linux

package integration

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

func TestAllSendersKeepRetryAfter(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	g := newGuarded(t, "")
	type post struct {
		at   time.Time
		body string
	}
	posts := make(chan post, 100)
	var count atomic.Int32
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if posts <- (post{time.Now(), string(body)}); count.Add(1) == 1 {
			w.Header().Set("Retry-After", "3")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}))
	t.Cleanup(hook.Close)
	server := "--server=" + g.clients["node2@lxw"]
	g.Fails(2, []string{"expected json, slack, mattermost or ntfy"}, "notify", "--webhook", hook.URL, "--format", "irc", "--test")
	for range 2 {
		g.Begin("notify", server, "--webhook", hook.URL, "--format", "mattermost", "--events", "drain").Says("ready")
	}
	g.Must("drain", "node3@lxw", server, "--reason", "<!channel>")
	wait.For(t, "the event comes again", func() bool { return len(posts) >= 2 })
	first, second := <-posts, <-posts
	if pause := second.at.Sub(first.at); pause < 3*time.Second {
		t.Errorf("the second attempt came after %v", pause)
	}
	if !strings.HasPrefix(second.body, "{\"text\":\"INFO\\n```") || !strings.Contains(second.body, "‹!channel›") {
		t.Errorf("the body is %s", second.body)
	}
}
