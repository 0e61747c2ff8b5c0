package examples

import (
	"fmt"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httputil"
	"regexp"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// TestBilling runs the program at the top of docs/embed.md three times, and the commands that the page shows.
func TestBilling(t *testing.T) {
	t.Parallel()
	h := rig.NewHost(t)
	page := h.Read(rig.Path("docs/embed.md"))
	peers := []string{port.Peer(t), port.Peer(t), port.Peer(t)}
	var programs []*rig.Process
	for i, self := range peers {
		cmd := h.Command(rig.Build(t, "./tests/examples/billing"))
		cmd.Env = append(cmd.Env, "SELF="+self, "PEERS="+strings.Join(peers, ","), "COOKIE="+rig.HostCookie, fmt.Sprint("DIR=data", i))
		programs = append(programs, rig.Start(t, cmd))
	}
	shown := func(command string) []string {
		line := regexp.MustCompile(`(?m)^regent (` + command + ` .*:5001.*)`).FindStringSubmatch(page)[1]
		return strings.Fields(strings.NewReplacer("127.0.0.1:5001", peers[0], "127.0.0.1:5002", peers[1], "127.0.0.1:5003", peers[2]).Replace(line))
	}
	awaitOwner := func(i int) {
		_, number, _ := net.SplitHostPort(peers[i])
		wait.Seeing(t, "billing on "+peers[i], func() (string, bool) {
			r := h.Run(shown("status")...)
			return r.Out + r.ErrOut, regexp.MustCompile(`billing +running +regent-` + number).MatchString(r.Out)
		})
		programs[i].Says("billing in epoch")
	}
	awaitOwner(0)
	wait.Seeing(t, "the check passes", func() (string, bool) {
		r := h.Run(append(shown("status"), "--check")...)
		return r.Out + r.ErrOut, r.Code == 0
	})
	programs[0].Kill()
	awaitOwner(1)

	ui := h.Begin(append(shown("ui"), "--no-browser", "--http", "127.0.0.1:0")...)
	jar, _ := cookiejar.New(nil)
	browser := http.Client{Jar: jar}
	var link string
	wait.Seeing(t, "a link", func() (string, bool) {
		link = regexp.MustCompile(`http://\S+`).FindString(ui.Stdout())
		return ui.Stdout() + ui.Stderr(), link != ""
	})
	answer, err := browser.Get(link)
	rig.Check(t, err)
	defer answer.Body.Close()
	if text, _ := httputil.DumpResponse(answer, true); !strings.Contains(string(text), "billing") {
		t.Errorf("the page lacks the function:\n%s", text)
	}
	if code := programs[1].Terminate(); code != 0 {
		t.Errorf("after SIGTERM, the program exits with %d", code)
	}
}
