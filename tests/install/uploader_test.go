//go:build linux

package install

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

// upload is a file or a row. Its content follows from its name, and can't be compressed.
type upload struct{ number, size int }

func (u upload) String() string { return fmt.Sprintf("upload-%d-%d", u.number, u.size) }

func (u upload) content() []byte {
	b := make([]byte, u.size)
	_, _ = rand.NewChaCha8(sha256.Sum256([]byte(u.String()))).Read(b) // never fails
	return b
}

func (u upload) isAt(path string) bool {
	found, err := os.ReadFile(path)
	return err == nil && bytes.Equal(found, u.content())
}

// uploader sends small uploads from the hub until the test ends, and remembers those that the app has acknowledged.
type uploader struct {
	url  string
	http http.Client

	mu           sync.Mutex
	tried        int
	acknowledged []upload
	last         time.Time
	longest      time.Duration // between two acknowledgements
}

func startUploader(t *testing.T, hub *machine, url string) *uploader {
	dial := func(_ context.Context, network, address string) (conn net.Conn, err error) {
		hub.inNetwork(t, func() { conn, err = net.DialTimeout(network, address, 200*time.Millisecond) })
		return conn, err
	}
	u := &uploader{url: url, last: time.Now()}
	u.http = http.Client{Timeout: 3 * time.Second, Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	t.Cleanup(async.Start(t.Context(), func(ctx context.Context) {
		for async.Sleep(ctx, 50*time.Millisecond) {
			u.put(1000)
		}
	}))
	u.gap(t)
	return u
}

// ask returns the status 0 if there is no whole answer.
func (u *uploader) ask(method string, about upload, body []byte) (status int, answer []byte) {
	request, _ := http.NewRequest(method, u.url+about.String(), bytes.NewReader(body)) // the URL is valid
	response, err := u.http.Do(request)
	if err != nil {
		return 0, nil
	}
	defer func() { _ = response.Body.Close() }()
	answer, err = io.ReadAll(response.Body)
	if err != nil {
		return 0, nil
	}
	return response.StatusCode, answer
}

func (u *uploader) put(size int) bool {
	u.mu.Lock()
	u.tried++
	next := upload{u.tried, size}
	u.mu.Unlock()
	if status, _ := u.ask(http.MethodPut, next, next.content()); status != http.StatusCreated {
		return false
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.acknowledged = append(u.acknowledged, next)
	u.last, u.longest = time.Now(), max(u.longest, time.Since(u.last))
	return true
}

func (u *uploader) all() []upload {
	u.mu.Lock()
	defer u.mu.Unlock()
	return slices.Clone(u.acknowledged)
}

// gap waits for new acknowledgements, and returns the longest time without one since the previous call.
func (u *uploader) gap(t *testing.T) time.Duration {
	t.Helper()
	before := len(u.all())
	wait.For(t, u.url+" takes uploads", func() bool { return len(u.all()) > before+1 })
	u.mu.Lock()
	defer u.mu.Unlock()
	longest := u.longest
	u.longest = 0
	return longest.Round(10 * time.Millisecond)
}

// missing returns the uploads that the app does not have. It must serve all others correctly.
func (u *uploader) missing(t *testing.T, uploads []upload) (missing []upload) {
	t.Helper()
	for _, one := range uploads {
		var status int
		var body []byte
		wait.For(t, u.url+" answers", func() bool {
			status, body = u.ask(http.MethodGet, one, nil)
			return status != 0
		})
		if status == http.StatusNotFound {
			missing = append(missing, one)
		} else if !bytes.Equal(body, one.content()) {
			promise.Broken(t, "%s%s has the status %d, and %d wrong bytes", u.url, one, status, len(body))
			t.FailNow()
		}
	}
	return missing
}

func (u *uploader) serves(t *testing.T, uploads []upload) {
	t.Helper()
	if lost := u.missing(t, uploads); len(lost) > 0 {
		promise.Broken(t, "%s has lost %d acknowledged uploads, from %s to %s", u.url, len(lost), lost[0], lost[len(lost)-1])
		t.FailNow()
	}
}
