package warden

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/regent/regent/manager/run/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// AgentRun describes one run of an agent, whose end the warden must prove and report.
type AgentRun struct {
	Cluster     string          `json:"cluster"`
	Node        node.Name       `json:"node"`
	Agent       policy.Nonce    `json:"agent"`
	TTL         time.Duration   `json:"ttl"`
	Credentials json.RawMessage `json:"reach"`             // how to connect to the cluster, in the Certifier's format; secret
	Cgroups     string          `json:"cgroups,omitempty"` // directory of the agent's cgroups; the Client sets it
}

// frame is one message between agent and warden: one JSON object on one line. Exactly one of Ack,
// Run, Credentials, Add, Gone, Arm, All and Bye is set.
type frame struct {
	V   int       `json:"v"`
	Seq uint64    `json:"seq,omitempty"` // number of an agent's message, which the warden acknowledges
	Ack uint64    `json:"ack,omitempty"` // from the warden: it has read all messages up to this number
	Run *AgentRun `json:"life,omitempty"`
	// Credentials replaces AgentRun.Credentials after the credentials have changed.
	Credentials json.RawMessage `json:"reach,omitempty"`

	Add  *samehost.Group `json:"add,omitempty"`
	Gone *samehost.Group `json:"gone,omitempty"`
	Arm  *arm            `json:"arm,omitempty"`
	All  bool            `json:"all,omitempty"` // all groups that existed before this warden have been sent
	Bye  bool            `json:"bye,omitempty"` // no app runs, and none will start: the warden may end
}

// arm sets two deadlines on CLOCK_BOOTTIME. At At the warden acts. At Last the kernel kills a
// warden that hangs. 0 means never.
type arm struct {
	At   time.Duration `json:"at"`
	Last time.Duration `json:"last"`
}

const (
	frameVersion = 1
	frameMax     = 64 << 10 // the largest messages have credentials
)

// errFrame is wrapped by every error about a message from the socket.
var errFrame = errors.New("not a message between agent and warden")

func encode(f frame) ([]byte, error) {
	f.V = frameVersion
	text, err := json.Marshal(f)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errFrame, err)
	}
	if len(text) >= frameMax {
		return nil, fmt.Errorf("%w: %d bytes, at most %d", errFrame, len(text), frameMax)
	}
	return append(text, '\n'), nil
}

// decode parses one line. It refuses unknown fields, because both ends are the same program.
func decode(line []byte) (frame, error) {
	var f frame
	d := json.NewDecoder(bytes.NewReader(line))
	d.DisallowUnknownFields()
	if err := d.Decode(&f); err != nil {
		return frame{}, fmt.Errorf("%w: %w", errFrame, err)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return frame{}, fmt.Errorf("%w: something follows the object", errFrame)
	}
	if err := f.check(); err != nil {
		return frame{}, fmt.Errorf("%w: %w", errFrame, err)
	}
	return f, nil
}

func (f frame) check() error {
	parts := 0
	for _, there := range []bool{f.Ack > 0, f.Run != nil, f.Credentials != nil, f.Add != nil, f.Gone != nil, f.Arm != nil, f.All, f.Bye} {
		if there {
			parts++
		}
	}
	switch {
	case f.V != frameVersion:
		return fmt.Errorf("version %d, want %d", f.V, frameVersion)
	case parts != 1:
		return fmt.Errorf("%d parts, want one", parts)
	case (f.Ack > 0) == (f.Seq > 0):
		return errors.New("neither numbered nor an acknowledgement, or both")
	case f.Add != nil && f.Add.PGID <= 1, f.Gone != nil && f.Gone.PGID <= 1:
		return errors.New("no process group") // 1 is init's group; for kill, 0 means the caller's own
	case f.Arm != nil && (f.Arm.At < 0 || f.Arm.Last < 0):
		return errors.New("a moment before the start of the host")
	case f.Run != nil && (f.Run.Node == "" || f.Run.Agent == "" || f.Run.TTL <= 0):
		return errors.New("a life without node, agent or lease")
	}
	return nil
}

// frames reads lines of at most frameMax bytes.
func frames(r io.Reader) *bufio.Scanner {
	s := bufio.NewScanner(r)
	s.Buffer(make([]byte, 0, 1<<10), frameMax)
	return s
}
