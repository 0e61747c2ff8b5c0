package notify

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/regent/regent/policy/audit/notice"
)

// Receiver delivers one notice. It must return when ctx ends.
type Receiver func(context.Context, notice.Notice) error

var (
	errMayHaveArrived = errors.New("no answer, so the event may have arrived")
	errBadEvent       = errors.New("the webhook does not accept this event")
)

// retryAfter is the pause that a webhook has asked for.
type retryAfter time.Duration

func (r retryAfter) Error() string { return fmt.Sprint("it asks for a wait of ", time.Duration(r)) }

// pauseOf reads the header Retry-After. It compares a date with the receiver's own clock, if the answer shows that.
func pauseOf(h http.Header) retryAfter {
	seconds, _ := strconv.ParseInt(h.Get("Retry-After"), 10, 32) // a larger number gives the largest one
	pause := time.Duration(seconds) * time.Second
	if until, err := http.ParseTime(h.Get("Retry-After")); err == nil {
		now, _ := http.ParseTime(h.Get("Date"))
		pause = until.Sub(cmp.Or(now, time.Now()))
	}
	return retryAfter(min(pause, notice.PauseMax))
}

// Webhook posts each notice. Its errors leave the URL out, because that may contain a secret.
func Webhook(address string, format notice.Format) Receiver {
	// A redirect would turn the POST into a GET, which succeeds without the event.
	client := http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	return func(ctx context.Context, n notice.Notice) error {
		var written atomic.Bool
		ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{WroteHeaders: func() { written.Store(true) }})
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(format.Body(n)))
		var answer *http.Response
		if err == nil {
			for name, value := range format.Headers(n) {
				request.Header.Set(name, value)
			}
			answer, err = client.Do(request)
		}
		switch {
		case err != nil && written.Load():
			return fmt.Errorf("%w: %w", errMayHaveArrived, withoutSecret(err))
		case err != nil:
			return withoutSecret(err)
		}
		defer func() { _ = answer.Body.Close() }()
		switch code, pause := answer.StatusCode, pauseOf(answer.Header); {
		case code == http.StatusBadRequest, code == http.StatusRequestEntityTooLarge, code == http.StatusUnprocessableEntity:
			return fmt.Errorf("%w: %d %s. For Slack, Mattermost or ntfy, check --format", errBadEvent, code, http.StatusText(code))
		case pause > 0 && (code == http.StatusBadGateway || code == http.StatusGatewayTimeout):
			return fmt.Errorf("%w: a proxy has answered %d %s: %w", errMayHaveArrived, code, http.StatusText(code), pause)
		case pause > 0 && code/100 != 2:
			return fmt.Errorf("the webhook has answered %d %s: %w", code, http.StatusText(code), pause)
		case code == http.StatusBadGateway, code == http.StatusGatewayTimeout:
			return fmt.Errorf("%w: a proxy has answered %d %s", errMayHaveArrived, code, http.StatusText(code))
		case code/100 != 2:
			return fmt.Errorf("the webhook has answered %d %s", code, http.StatusText(code))
		}
		return nil
	}
}

// withoutSecret returns the part of an error that names at most the host. The errors of net/http quote the URL, or an
// answer that may repeat it, and the status shows them to each viewer.
func withoutSecret(err error) error {
	if e, ok := errors.AsType[*net.OpError](err); ok {
		return e
	}
	if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return e
	}
	for _, harmless := range []error{context.DeadlineExceeded, context.Canceled, io.EOF, io.ErrUnexpectedEOF, http.ErrSchemeMismatch} {
		if errors.Is(err, harmless) {
			return harmless
		}
	}
	return errors.New("the webhook has given no valid answer")
}

// Command runs a command for each notice, with the JSON on its standard input. Exit code 0 means that the notice has arrived.
func Command(args []string, output io.Writer) Receiver {
	return func(ctx context.Context, n notice.Notice) error {
		cmd := exec.CommandContext(ctx, args[0], args[1:]...)
		body, _ := json.Marshal(n) // a command is no chat, and gets the text as it is
		cmd.Stdin, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = bytes.NewReader(append(body, '\n')), output, output, time.Second
		cmd.Env = append(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "REGENT_COOKIE=") }),
			"REGENT_EVENT_TYPE="+string(n.Type), "REGENT_EVENT_LEVEL="+string(n.Level), "REGENT_EVENT_TEXT="+n.Text)
		killGroupOnCancel(cmd)
		switch err := cmd.Run(); {
		case err == nil, errors.Is(err, exec.ErrWaitDelay):
			return nil
		case ctx.Err() != nil:
			return fmt.Errorf("%w: the command was killed: %w", errMayHaveArrived, ctx.Err())
		default: // it names the program, but not the arguments, which may have a secret
			return fmt.Errorf("the command has failed: %w", err)
		}
	}
}
