package embedded

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/nats-io/nats-server/v2/server"
)

// nats-server 2.15 accepts malformed subjects and headers from a client, and the next server reads
// them differently. With that a client can act in other accounts. So the server reads from apps and
// people only through a filter, which passes well-formed commands and nothing else.

// Limits in bytes.
const (
	lineMax    = 4096 // as in a stock nats-server
	subjectMax = 1024
	queueMax   = 256
	headersMax = 32 << 10
)

// errMalformed is wrapped when the filter refuses a command.
var errMalformed = errors.New("malformed command")

// filter reads the NATS protocol of one client. Don't read again after an error.
type filter struct {
	in        *bufio.Reader
	checked   bytes.Buffer // the line and the headers of the current command
	payload   int          // bytes of the current command that are still in in
	connected bool
}

func newFilter(r io.Reader) *filter { return &filter{in: bufio.NewReaderSize(r, lineMax)} }

func (f *filter) Read(p []byte) (int, error) {
	if f.checked.Len() == 0 && f.payload == 0 {
		if err := f.next(); err != nil {
			return 0, err
		}
	}
	if f.checked.Len() > 0 {
		return f.checked.Read(p)
	}
	n, err := f.in.Read(p[:min(len(p), f.payload)])
	f.payload -= n
	return n, err
}

// next reads and checks the next command, up to its payload.
func (f *filter) next() error {
	raw, err := f.in.ReadSlice('\n')
	if errors.Is(err, bufio.ErrBufferFull) {
		return fmt.Errorf("%w: a line may have %d bytes at most", errMalformed, lineMax)
	}
	if err != nil {
		return err
	}
	line := strings.TrimSuffix(string(raw), "\r\n")
	headerSize, rest, err := f.checkLine(line)
	if err != nil {
		return fmt.Errorf("%w: %w", errMalformed, err)
	}
	headers := make([]byte, headerSize)
	if _, err := io.ReadFull(f.in, headers); err != nil {
		return err
	}
	if len(headers) > 0 && !headerBlock.Match(headers) {
		return fmt.Errorf("%w: headers must be lines of the form Name: value", errMalformed)
	}
	f.checked.WriteString(line + "\r\n")
	f.checked.Write(bytes.ReplaceAll(headers, senderHeader, falseSenderHeader))
	f.payload = rest
	return nil
}

// checkLine returns the size of the headers after the line, and of the rest of the command.
func (f *filter) checkLine(line string) (headers, rest int, err error) {
	words := strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || r == '\t' })
	if len(words) == 0 || slices.ContainsFunc(words, notOneWord) {
		return 0, 0, errors.New("a line must be UTF-8 text without control characters")
	}
	switch verb, args := strings.ToUpper(words[0]), words[1:]; {
	case verb == "CONNECT" && !f.connected: // a second one would change the account
		f.connected = true
		return 0, 0, nil
	case verb == "PING", verb == "PONG", verb == "UNSUB":
		return 0, 0, nil
	case verb == "SUB" && len(args) == 3 && len(args[1]) > queueMax:
		return 0, 0, fmt.Errorf("the name of a queue group may have %d bytes at most", queueMax)
	case verb == "SUB" && len(args) > 0:
		return 0, 0, checkSubject(args[0])
	case verb == "PUB" && len(args) >= 2:
		return checkMessage(args[:len(args)-1], "0", args[len(args)-1])
	case verb == "HPUB" && len(args) >= 3:
		return checkMessage(args[:len(args)-2], args[len(args)-2], args[len(args)-1])
	}
	return 0, 0, errors.New("expected PUB, HPUB, SUB, UNSUB, PING or PONG")
}

// notOneWord reports whether some part of nats-server would split or change the text.
func notOneWord(text string) bool {
	return !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) })
}

// checkMessage checks the subject, the reply subject if there is one, and the sizes.
func checkMessage(subjects []string, headerSize, totalSize string) (headers, rest int, err error) {
	h, headerErr := strconv.ParseUint(headerSize, 10, 24)
	total, totalErr := strconv.ParseUint(totalSize, 10, 24)
	switch {
	case headerErr != nil, totalErr != nil, h > total, len(subjects) > 2:
		return 0, 0, errors.New("a message has a wrong size or too many subjects")
	case h > headersMax:
		return 0, 0, fmt.Errorf("headers may have %d bytes at most", headersMax)
	}
	if err = checkSubject(subjects[0]); err == nil && len(subjects) == 2 {
		err = checkTarget(subjects[1])
	}
	return int(h), int(total-h) + len("\r\n"), err
}

func checkSubject(subject string) error {
	if len(subject) > subjectMax || !server.IsValidSubject(subject) {
		return fmt.Errorf("a subject may have %d bytes at most, and no empty token", subjectMax)
	}
	return nil
}

// serverSubject matches the subjects on which servers listen, and those that could become one.
var serverSubject = regexp.MustCompile(`^(\$JS|\$SYS|\$NRG|_R_\.|_GR_\.|[*>+|](\.|$))`)

// checkTarget checks a subject to which a client wants a server to send. A server would skip the
// client's permissions and this filter if it sent to itself.
func checkTarget(subject string) error {
	if serverSubject.MatchString(subject) {
		return errors.New("a subject for replies or deliveries may not begin with $JS, $SYS, $NRG, _R_, _GR_ or a wildcard")
	}
	return checkSubject(subject)
}

var headerBlock = regexp.MustCompile(`^NATS/1\.0( \d{3}[ \w]*)?\r\n([!-9;-~]+:[^\r\n]*\r\n)*\r\n$`)

// A server names the sender of a message in senderHeader, and finds that name even inside of values.
// If a client sends it, the filter renames it. Both names have the same length.
var senderHeader, falseSenderHeader = []byte("Nats-Request-Info"), []byte("Said-Request-Info")
