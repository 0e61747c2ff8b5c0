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
