package pause_test

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/regent/regent/manager/internal/app/osproc"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/tests/kit/scope"
)

// Only /plain/ sends with write(2), which a pause cuts short in another way than sendfile(2).
const nginxConfig = `daemon off; user %[3]s; worker_processes 2; pid pid; error_log errors warn;
events {}
http {
	access_log off; keepalive_requests 100000000; client_max_body_size 0;
	client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
	server {
		listen %[1]s;
		location /files/ { alias %[2]s/files/; dav_methods PUT; create_full_put_path on; sendfile on; }
		location /plain/ { alias %[2]s/files/; }
		location = /health { return 200; }
	}
}`

func TestNginxLosesNoByteInAThousandPauses(t *testing.T) {
	scope.Slow(t)
	nginx, err := exec.LookPath("/usr/sbin/nginx")
	if err != nil {
		t.Skip("SKIPPED: no nginx")
	}
	dir, address := t.TempDir(), freeAddress(t)
	self, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "conf"), fmt.Appendf(nil, nginxConfig, address, dir, self.Username), 0o600); err != nil {
		t.Fatal(err)
	}
	check := policy.Check{HTTP: "http://" + address + "/health", Interval: 10 * time.Millisecond, Timeout: time.Minute, Retries: 1}
	a := start(t, dir, osproc.Command{App: config.App{Command: []string{nginx, "-p", dir, "-c", "conf", "-e", "errors"}, Checks: policy.Checks{Ready: check, Health: check}}})

	var clients sync.WaitGroup
	var rounds atomic.Int64
	load, endLoad := context.WithCancel(t.Context())
	defer clients.Wait()
	defer endLoad()
	for n, size := range []int{1000, 300_000, 8 << 20} {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		c := client{conn, bufio.NewReader(conn), make([]byte, size)}
		clients.Go(func() {
			defer func() { _ = conn.Close() }()
			for load.Err() == nil {
				if err := c.round(fmt.Sprint(n)); err != nil {
					t.Errorf("client %d: %v", n, err)
					return
				}
				rounds.Add(1)
			}
		})
	}
	var overheads []time.Duration
	for n := range 1000 {
		began := time.Now()
		resume := a.pause(t, time.Minute)
		overhead := time.Since(began)
		time.Sleep(time.Duration(n%3) * time.Millisecond)
		began = time.Now()
		if !resume() {
			t.Fatalf("pause %d has not held: %v", n, context.Cause(a.Ending()))
		}
		overheads = append(overheads, overhead+time.Since(began))
		time.Sleep(2 * time.Millisecond)
	}
	endLoad()
	clients.Wait()
	slices.Sort(overheads)
	t.Logf("%d rounds; overhead of a pause: median %v, 99%% %v", rounds.Load(), overheads[500], overheads[990])
	if logged, _ := os.ReadFile(filepath.Join(dir, "errors")); len(logged) > 0 || rounds.Load() < 10 {
		t.Errorf("%d rounds; nginx has logged: %s", rounds.Load(), logged)
	}
}

func freeAddress(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	return l.Addr().String()
}

// client has one connection. http.Client would hide a broken one by a retry, and drops a good one on a busy machine.
type client struct {
	conn    net.Conn
	answers *bufio.Reader
	content []byte
}

// round uploads new content, and downloads it in both ways.
func (c *client) round(name string) error {
	_, _ = rand.Read(c.content)
	if _, err := c.ask(http.MethodPut, "/files/"+name, c.content); err != nil {
		return err
	}
	for _, path := range []string{"/files/" + name, "/plain/" + name} {
		got, err := c.ask(http.MethodGet, path, nil)
		if err != nil {
			return err
		}
		if !bytes.Equal(got, c.content) {
			return fmt.Errorf("%s differs from the upload", path)
		}
	}
	return nil
}

func (c *client) ask(method, path string, body []byte) ([]byte, error) {
	request, err := http.NewRequest(method, "http://nginx"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	if err := request.Write(c.conn); err != nil {
		return nil, err
	}
	answer, err := http.ReadResponse(c.answers, request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = answer.Body.Close() }()
	if answer.StatusCode/100 != 2 {
		return nil, fmt.Errorf("%s %s: %s", method, path, answer.Status)
	}
	return io.ReadAll(answer.Body)
}
