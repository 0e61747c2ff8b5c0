package storage

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/regent/regent/manager/internal/storage/dircopy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
)

// The standby sends a request, gets an offer, and sends its choice. Then package dircopy has the stream. The standby repeats
// the request, and the second offer has the stamps for the copy. Each message is JSON, after its length in four bytes.

type request struct {
	App policy.App `json:"app"`

	Blurred bool `json:"blurred,omitempty"` // in the second request: the standby has got no instant
	Same    bool `json:"same,omitempty"`    // in the second request: the standby has had all these files before

	// These are for the talks of a command about the app's whole group. See errands.go.
	Errand errand `json:"errand,omitempty"`
	Dir    string `json:"dir,omitempty"` // of the backup; only the node on the command's machine gets it
}

type offer struct {
	Stamps  []appdata.Entry `json:"stamps,omitempty"`
	Missing []int           `json:"missing,omitempty"` // these directories don't exist
	Covers  []dircopy.Cover `json:"covers,omitempty"`  // one for each stamp
	Refusal string          `json:"refusal,omitempty"`

	NumericIDs bool `json:"numeric_ids,omitempty"` // the holder decides, because a standby may lack the app's unit
	Instants   bool `json:"instants,omitempty"`    // the holder answers a dircopy.Wish

	Fragile []policy.App `json:"fragile,omitempty"` // the apps that it no longer pauses

	Except []string `json:"except,omitempty"` // the holder decides, because the files of two nodes may differ

	Rewritten string `json:"rewritten,omitempty"` // answers Blurred: a busy file that is rewritten in place

	Group *groupOffer `json:"group,omitempty"` // answers an Errand, which version 0.7.0 ignores
}

// coversOf returns the covers of the chosen directories.
func (o offer) coversOf(c choice) (covers []dircopy.Cover) {
	for _, i := range c.Dirs {
		covers = append(covers, o.Covers[i])
	}
	return covers
}

type choice struct {
	Dirs []int `json:"dirs"` // indexes into the offer, so that no standby names a path

	Except bool `json:"except,omitempty"` // always true; a holder of 0.7.0 refuses a standby without it
}

type message interface {
	request | offer | choice | delivery
}

const (
	messageMax = 1 << 20 // bytes
	offerMax   = 30 * time.Second
)

func send[M message](to io.Writer, m M) error {
	text, err := json.Marshal(m)
	if err != nil {
		return err
	}
	length := binary.BigEndian.AppendUint32(nil, uint32(len(text)))
	_, err = to.Write(append(length, text...))
	return err
}

func receive[M message](from io.Reader) (m M, _ error) {
	var length uint32
	if err := binary.Read(from, binary.BigEndian, &length); err != nil {
		return m, err
	}
	if length > messageMax {
		return m, fmt.Errorf("a message has %d bytes", length)
	}
	text := make([]byte, length)
	if _, err := io.ReadFull(from, text); err != nil {
		return m, err
	}
	err := json.Unmarshal(text, &m)
	return m, err
}

func receiveOffer(conn net.Conn, holder node.Name) (offer, error) {
	timer := time.AfterFunc(offerMax, func() { _ = conn.Close() }) // the holder's disk may hang
	defer timer.Stop()
	o, err := receive[offer](conn)
	if err != nil {
		return o, fmt.Errorf("%s does not answer: %w", holder, err)
	}
	if o.Refusal != "" {
		return o, fmt.Errorf("on %s, %s", holder, o.Refusal)
	}
	if len(o.Covers) != len(o.Stamps) {
		return o, fmt.Errorf("%s is refused: %w", holder, appdata.ErrTooOld)
	}
	return o, nil
}
