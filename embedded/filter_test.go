package embedded

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func withHeaders(headers string) string {
	return fmt.Sprintf("HPUB a %d %d\r\n%sx\r\n", len(headers), len(headers)+1, headers)
}

var wellFormed = "CONNECT {\"name\":\"two words\"}\r\nping\r\nSUB a.*  1\r\nSUB\tä.> q 2\r\nUNSUB 1 \r\n" +
	"PUB $JS.API.CONSUMER.CREATE.s.c.a.> _INBOX.x 2\r\n{}\r\nPUB a 9\r\nPUB \r\x00 \r\n\r\n" +
	"PUB a 10000\r\n" + strings.Repeat("\r", 10000) + "\r\n" +
	withHeaders("NATS/1.0\r\nA: b: c\r\nD:\r\n\r\n") + withHeaders("NATS/1.0 503 No Responders\r\n\r\n")

func TestFilterPassesWellFormedCommands(t *testing.T) {
	if err := iotest.TestReader(newFilter(iotest.OneByteReader(strings.NewReader(wellFormed)), nil), []byte(wellFormed)); err != nil {
		t.Error(err)
	}
}

func TestFilterDropsMalformedCommandsEntirely(t *testing.T) {
	for _, command := range []string{
		"PUB a\rb 0\r\n", "PUB a b\rc 0\r\n", "PUB a 0\n", "PUB a 0\r\r\n", "PUB a\x00 0\r\n", "PUB a\xff 0\r\n", "SUB a\u00a0b 1\r\n",
		"PUB a..b 0\r\n", "PUB a b c 0\r\n", "PUB a +1\r\n", "PUB a -1\r\n", "PUB 1\r\n", "HPUB a 2 1\r\n", "HPUB a 40000 40000\r\n",
		"PUB a $JS.API.INFO 0\r\n\r\n", "PUB a _R_.x 0\r\n\r\n", "PUB a *.API 0\r\n\r\n", "PUB a + 0\r\n\r\n",
		"PUB " + strings.Repeat("a", 2000) + " 0\r\n", "SUB a " + strings.Repeat("q", 300) + " 1\r\n", strings.Repeat("x", 5000),
		"CONNECT {}\r\n", "RMSG a b 0\r\n", "INFO {}\r\n", "\r\n", "\x16\x03\x01\r\n",
		withHeaders("X\r\n\r\n"), withHeaders("NATS/1.0\r\nA: b\r\n"), withHeaders("NATS/1.0\r\nA: b\nC: d\r\n\r\n"),
		withHeaders("NATS/1.0\r\n\r\nA: b\r\n\r\n"),
		withHeaders("NATS/1.0 x\r\n\r\n"), withHeaders("NATS/1.0Nats-Msg-Id: 1\r\n\r\n"),
	} {
		passed, err := io.ReadAll(newFilter(strings.NewReader(wellFormed+command), nil))
		if !errors.Is(err, errFiltered) || string(passed) != wellFormed {
			t.Errorf("%.80q: %d more bytes passed, error %v", command, len(passed)-len(wellFormed), err)
		}
	}
}

func TestClientCanNotForgeTheSenderHeader(t *testing.T) {
	sent := wellFormed + withHeaders("NATS/1.0\r\nA: Nats-Request-Info\r\nNats-Request-Info: {}\r\n\r\n")
	passed, err := io.ReadAll(newFilter(strings.NewReader(sent), nil))
	if err != nil || len(passed) != len(sent) || strings.Contains(string(passed), "Nats-Request-Info") {
		t.Errorf("%q, %v", passed, err)
	}
}

// Go's JSON decoder merges duplicate fields and ignores their case. The server must still read only what
// the filter has checked.
func TestServerReadsOnlyWhatTheFilterChecked(t *testing.T) {
	for sent, want := range map[string]string{
		`{"republish":{"dest":"a","DEST":""},"mirror":{"name":"x"},"mirror":null}`: `{"republish":{"dest":"a"}}`,
		`-NAK {"delay": 1000000000000000001}`:                                      `-NAK {"delay":1000000000000000001}`,
		`+TERM a reason`:                                                           `+TERM a reason`,
		`+NXT 5`:                                                                   `+NXT 5`,
	} {
		m := message{subject: "$JS.ACK.s.c.1.2.3.1766000000000000000.0", body: []byte(sent)}
		if err := m.allow(); err != nil || string(m.body) != want {
			t.Errorf("%s became %s, %v", sent, m.body, err)
		}
	}
}

func TestAnswerCanNotPoseAsEvent(t *testing.T) {
	if m := (message{subject: "a", reply: "regent.default.event.x"}); m.allow() == nil {
		t.Error("the request is allowed")
	}
}

// FuzzFilter checks that filtering the filter's output again changes nothing.
func FuzzFilter(f *testing.F) {
	f.Add(wellFormed[:200])
	f.Fuzz(func(t *testing.T, sent string) {
		passed, _ := io.ReadAll(newFilter(strings.NewReader(sent), func(error) {}))
		again, err := io.ReadAll(newFilter(strings.NewReader(string(passed)), func(error) {}))
		if err != nil || string(again) != string(passed) {
			t.Errorf("%q became %q, then %q: %v", sent, passed, again, err)
		}
	})
}
