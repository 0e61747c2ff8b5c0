package embedded

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/internal/lazy"
)

// nats-server 2.15 accepts malformed subjects and headers from a client, and forwards them to other
// servers, which parse them differently. This bug lets a client act in other accounts. So the server
// reads from apps and people only through a filter, which passes only commands that are well-formed and
// allowed (allowed.go).

// Limits in bytes.
const (
	lineMax    = 4096 // as in a stock nats-server
	subjectMax = 1024
	queueMax   = 256
	headersMax = 32 << 10
)

// errFiltered means that the filter has refused a command.
var errFiltered = errors.New("refused")

// filter reads the NATS protocol of one client. Don't read again after an error.
type filter struct {
	in        *bufio.Reader
	onRefusal func(error) // called when the filter answers a request with an error
	checked   []byte      // checked bytes of the current command that the server has not read yet
	connected bool
	relayed   bool // the client must not learn the addresses of the servers
}

func newFilter(r io.Reader, onRefusal func(error)) *filter {
	return &filter{in: bufio.NewReaderSize(r, lineMax), onRefusal: onRefusal}
}

func (f *filter) Read(p []byte) (n int, err error) {
	if len(f.checked) == 0 {
		if f.checked, err = f.next(); err != nil {
			return 0, err
		}
	}
	n = copy(p, f.checked)
	f.checked = f.checked[n:]
	return n, nil
}

func refuse(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errFiltered, fmt.Sprintf(format, args...))
}

func (f *filter) next() ([]byte, error) {
	line, err := f.in.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		return nil, refuse("a line may have %d bytes at most", lineMax)
	}
	if err != nil {
		return nil, err
	}
	words := strings.FieldsFunc(strings.TrimSuffix(string(line), "\r\n"), func(r rune) bool { return r == ' ' || r == '\t' })
	if len(words) == 0 || slices.ContainsFunc(words, notOneWord) {
		return nil, refuse("a line must be UTF-8 text without control characters")
	}
	switch verb, args := strings.ToUpper(words[0]), words[1:]; {
	case verb == "CONNECT" && !f.connected: // a second CONNECT would change the account
		f.connected = true
		if f.relayed {
			return withoutUpdates(line), nil
		}
		return line, nil
	case verb == "PING", verb == "PONG", verb == "UNSUB":
		return line, nil
	case verb == "SUB" && len(args) == 3 && len(args[1]) > queueMax:
		return nil, refuse("the name of a queue group may have %d bytes at most", queueMax)
	case verb == "SUB" && len(args) > 0:
		return line, checkSubjects(args[:1])
	case verb == "PUB" && len(args) >= 2 && f.connected:
		return f.publish(args[:len(args)-1], "0", args[len(args)-1])
	case verb == "HPUB" && len(args) >= 3 && f.connected:
		return f.publish(args[:len(args)-2], args[len(args)-2], args[len(args)-1])
	}
	return nil, refuse("expected one CONNECT, then PUB, HPUB, SUB, UNSUB, PING or PONG")
}

// withoutUpdates changes a CONNECT, so that the server sends no INFO after its greeting. In JSON, the last value of a key counts.
func withoutUpdates(connect []byte) []byte {
	end := bytes.LastIndexByte(connect, '}')
	if end < 0 {
		return connect // the server refuses it
	}
	return slices.Concat(connect[:end], []byte(`,"protocol":0`), connect[end:])
}

// notOneWord reports whether some part of nats-server would split or change the text.
func notOneWord(text string) bool {
	return !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) })
}

func checkSubjects(subjects []string) error {
	if slices.ContainsFunc(subjects, func(s string) bool { return len(s) > subjectMax || !server.IsValidSubject(s) }) {
		return refuse("a subject may have %d bytes at most, and no empty token", subjectMax)
	}
	return nil
}

// publish reads a message. It replaces a forbidden request with a JetStream error reply, so the client
// keeps its connection.
func (f *filter) publish(subjects []string, headerSize, totalSize string) ([]byte, error) {
	m, err := f.readMessage(subjects, headerSize, totalSize)
	if err != nil {
		return nil, err
	}
	if err = m.allow(); err == nil {
		return m.command(), nil
	}
	if m.reply == "" || serverSubject.MatchString(m.reply) {
		return nil, refuse("%v", err)
	}
	f.onRefusal(refuse("%v", err))
	answer := message{subject: m.reply}
	answer.body, err = json.Marshal(server.ApiResponse{
		Type:  server.JSApiSystemResponseType,
		Error: &server.ApiError{Code: 400, ErrCode: uint16(server.JSBadRequestErr), Description: "regent: " + err.Error()},
	})
	return answer.command(), err
}

type message struct {
	subject, reply string
	headers, body  []byte
}

var headerBlock = lazy.Compile(`^NATS/1\.0( \d{3}[ \w]*)?\r\n([!-9;-~]+:[^\r\n]*\r\n)*\r\n$`)

func (f *filter) readMessage(subjects []string, headerSize, totalSize string) (*message, error) {
	headers, headerErr := strconv.ParseUint(headerSize, 10, 32)
	total, totalErr := strconv.ParseUint(totalSize, 10, 32)
	switch {
	case headerErr != nil, totalErr != nil, headers > total, len(subjects) > 2:
		return nil, refuse("a message has a wrong size or too many subjects")
	case headers > headersMax, total > server.MAX_PAYLOAD_SIZE:
		return nil, refuse("a message may have %d bytes at most, and its headers %d", server.MAX_PAYLOAD_SIZE, headersMax)
	}
	if err := checkSubjects(subjects); err != nil {
		return nil, err
	}
	data := make([]byte, total+2)
	if _, err := io.ReadFull(f.in, data); err != nil {
		return nil, err
	}
	if string(data[total:]) != "\r\n" || headers > 0 && !headerBlock.Match(data[:headers]) {
		return nil, refuse("a message has a wrong size, or a header that is not a line of the form Name: value")
	}
	return &message{
		subject: subjects[0], reply: cmp.Or(subjects[1:]...), body: data[headers:total],
		// Only servers may set Nats-Request-Info, which names the sender. Rename every occurrence,
		// because a server would find the name even inside another header's value.
		headers: bytes.ReplaceAll(data[:headers], []byte("Nats-Request-Info"), []byte("Said-Request-Info")),
	}, nil
}

func (m *message) command() []byte {
	subjects := strings.TrimSpace(m.subject + " " + m.reply)
	if len(m.headers) == 0 {
		return fmt.Appendf(nil, "PUB %s %d\r\n%s\r\n", subjects, len(m.body), m.body)
	}
	return fmt.Appendf(nil, "HPUB %s %d %d\r\n%s%s\r\n", subjects, len(m.headers), len(m.headers)+len(m.body), m.headers, m.body)
}
