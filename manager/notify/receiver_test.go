package notify

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/audit/incident"
	"github.com/regent/regent/policy/audit/notice"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/tests/kit/bubble"
)

func TestRetryAfterInSecondsOrAsADate(t *testing.T) {
	for value, want := range map[string]time.Duration{
		"120": 2 * time.Minute, "Mon, 01 Jan 2001 00:00:45 GMT": 45 * time.Second, "99999999999999999999": time.Hour,
		"Sun, 31 Dec 2000 00:00:00 GMT": 0, "": 0, "-5": 0, "soon": 0,
	} {
		hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Date", "Mon, 01 Jan 2001 00:00:00 GMT") // the receiver's clock is wrong
			w.Header().Set("Retry-After", value)
			w.WriteHeader(http.StatusTooManyRequests)
		}))
		err := Webhook(hook.URL, notice.JSON)(t.Context(), notice.Notice{})
		if got, _ := errors.AsType[retryAfter](err); err == nil || time.Duration(got) != want {
			t.Errorf("%q: %v, want a pause of %v", value, err, want)
		}
		hook.Close()
	}
}

// Neither a stand-in nor a lost quorum cuts the pause short.
func TestNothingIsSentDuringRetryAfter(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var posts []time.Time
		s := &eventSender{courier: newCourier(Options{Logger: slog.New(slog.DiscardHandler)})}
		s.Receiver = func(context.Context, notice.Notice) error {
			posts = append(posts, time.Now())
			return retryAfter(time.Minute)
		}
		s.keep(notice.EventsLost, "lost")
		for i := range 150 {
			if i == 10 {
				s.report("no quorum")
			}
			s.sendDuringOutage(t.Context())
			time.Sleep(time.Second)
		}
		if len(posts) != 3 || posts[1].Sub(posts[0]) < time.Minute || posts[2].Sub(posts[1]) < time.Minute {
			t.Errorf("posts at %v", posts)
		}
	})
}

func TestALongPauseFailsTheCheckAfterARestart(t *testing.T) {
	for pause, fails := range map[time.Duration]bool{0: false, time.Minute: false, time.Hour: true} {
		s := &incidentSender{courier: newCourier(Options{Logger: slog.New(slog.DiscardHandler)})}
		book := incident.Book{Cursor: notice.Cursor{PauseMS: pause.Milliseconds()}}
		s.learn(book, 1)
		if got := s.refusal(); (got != "") != fails {
			t.Errorf("after a pause of %v the refusal is %q", pause, got)
		}
		s.learn(incident.Book{Messages: 1}, 2)
		if got := s.refusal(); got != "" {
			t.Errorf("after a delivery the refusal is %q", got)
		}
	}
}

func TestNtfyGetsTheTextWithAPriorityAndTheLogin(t *testing.T) {
	hook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		user, password, _ := r.BasicAuth()
		got := strings.Join([]string{r.Method, r.URL.Path, user, password, r.Header.Get("X-Priority"), r.Header.Get("Content-Type"), string(body)}, "|")
		if want := "POST|/oncall|me|word|5|text/plain; charset=utf-8|web is down"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}))
	defer hook.Close()
	address := strings.Replace(hook.URL, "://", "://me:word@", 1) + "/oncall"
	if err := Webhook(address, notice.Ntfy)(t.Context(), notice.Notice{Level: trouble.Critical, Text: "web is down"}); err != nil {
		t.Error(err)
	}
}

func TestNoErrorHasTheSecretOfTheURL(t *testing.T) {
	for want, answer := range map[string]func(r *http.Request) string{
		"403 Forbidden":   func(r *http.Request) string { return "HTTP/1.1 403 " + r.RequestURI + "\r\n\r\n" + r.RequestURI },
		"no valid answer": func(r *http.Request) string { return "POST " + r.RequestURI + " HTTP/1.1\r\n\r\n" },
		"valid answer": func(r *http.Request) string {
			return "HTTP/1.1 301 Moved\r\nLocation: /%zz" + r.RequestURI + "\r\n\r\n"
		},
		"EOF": func(*http.Request) string { return "" },
	} {
		hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body) // or the close would reset the connection
			conn, _, err := http.NewResponseController(w).Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			_, _ = io.WriteString(conn, answer(r)) // the client reports what is missing
			_ = conn.Close()
		}))
		address := strings.Replace(hook.URL, "://", "://secret:secret@", 1) + "/secret?secret"
		err := Webhook(address, notice.JSON)(t.Context(), notice.Notice{})
		if err == nil || strings.Contains(err.Error(), "secret") || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
		hook.Close()
	}
}
