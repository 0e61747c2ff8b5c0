package service

import (
	"encoding/json"
	"net"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/policy/node"
)

// Asker is the sender of a request. The zero Asker means a sender in the nodes' own NATS account. Such a
// sender has all rights.
type Asker struct {
	Key    string `json:"key"`  // public key of the login, taken from the subject; the NATS servers verify it
	Name   string `json:"name"` // name of the login, if its token has one
	From   string `json:"from"` // the client's address, or the name of its server if both are on one machine
	Hidden bool   `json:"-"`    // the client may have forged its name and address, so Name and From are empty
}

const (
	// In this header a NATS server describes the sender of a request from another account.
	headerSender = "Nats-Request-Info"

	// This header asks an external NATS for a trace. The server then rewrites the headers in a way
	// that lets a client replace headerSender.
	headerTrace = "Nats-Trace-Dest"

	// With this header, a node's page sends a request for the person who is logged in there. It counts only in the
	// cluster's own account. Senders in that account have all rights, so the header can only take rights away.
	headerFor = "Regent-For"
)

// representedSender returns the person in headerFor, or the zero Asker.
func representedSender(m *nats.Msg) (a Asker, _ error) {
	if text := m.Header.Get(headerFor); text != "" && json.Unmarshal([]byte(text), &a) != nil {
		return a, Errorf(CodeBadRequest, "the header %s is not a JSON object", headerFor)
	}
	return a, nil
}

// identifySender identifies the sender of a request from a login. The parameter token is the last part
// of the subject, which has the login's key.
func identifySender(m *nats.Msg, token string) Asker {
	key, err := node.Untoken(token)
	if err != nil {
		return Asker{Key: m.Subject} // no login has this key
	}
	var info struct {
		Name   string `json:"name_tag"`
		Host   string `json:"host"`
		Server string `json:"server"`
	}
	sender := m.Header.Values(headerSender)
	if len(sender) != 1 || mayBeForged(m) || json.Unmarshal([]byte(sender[0]), &info) != nil {
		return Asker{Key: key, Hidden: true}
	}
	if net.ParseIP(info.Host).IsLoopback() && info.Server != "" {
		info.Host = info.Server
	}
	return Asker{Key: key, Name: info.Name, From: info.Host}
}

// mayBeForged reports whether the client may have replaced headerSender, which only the server should
// set. A client can do that with malformed headers, because the server and nats.go parse them
// differently. One sign is that the message is longer than the part that nats.go could parse.
func mayBeForged(m *nats.Msg) bool {
	const shortestServerHeader = len(headerTrace + ": trace disabled\r\n")
	parsed := nats.Msg{Subject: m.Subject, Reply: m.Reply, Header: m.Header, Data: m.Data}
	bytesRead := parsed.Size() - 4 // Size can count 4 bytes too many for the first and the last header line
	for name, values := range m.Header {
		// If the client's last header line has no line break, the server's header is appended to that
		// line.
		line := strings.ToLower(name + strings.Join(values, ""))
		swallowed := name != headerSender && strings.Contains(line, strings.ToLower(headerSender))
		if swallowed || name == headerTrace || name == "Status" {
			return true
		}
		bytesRead -= 2 * len(values) // Size counts a space and a CR for each value; the message may lack both
	}
	return m.Size() >= bytesRead+shortestServerHeader
}
