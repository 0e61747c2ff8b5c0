package service

// This file carries the messages of package applying. On an external NATS, other users of the nodes' account can read and send
// all subjects. So these messages don't rely on the permissions of NATS.

import (
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/policy/applying"
	"github.com/regent/regent/policy/node"
)

type sealedReply struct {
	Sealed []byte `json:"sealed"`
}

// The purposes bind a request to its node, and an answer to its request.

func requestPurpose(n node.Name) string { return "file request " + string(n) }
func answerPurpose(request []byte) string {
	return fmt.Sprintf("file answer %x", sha256.Sum256(request))
}

// Deliver sends one step to a node. It needs the cluster's own account. The code is CodeForbidden if the node does not accept the cookie.
func (c Client) Deliver(ctx context.Context, n node.Name, cookie *cred.Authority, r applying.Request) (a applying.Answer, _ error) {
	sealed := cookie.Seal(requestPurpose(n), pack(r, r.File))
	if size, room := len(sealed)*4/3+512, min(requestMax, int(c.Conn.MaxPayload())); size > room { // base64, and the headers
		return a, Errorf(CodeTooLarge, "the compressed file needs %d bytes, and a request has room for %d", size, room)
	}
	var reply sealedReply
	if err := c.Do(ctx, n, Request{Verb: VerbFile, Sealed: sealed}, &reply); err != nil {
		return a, err
	}
	packed, by := cookie.Open(answerPurpose(sealed), reply.Sealed)
	if by == nil {
		return a, errors.New("the answer is not from a node with the cookie")
	}
	_, err := unpack(packed, &a)
	return a, err
}

// AnswerDelivery is the other end of Deliver, on node n. It calls answer() only for somebody with a cookie that the node accepts.
func (r Request) AnswerDelivery(n node.Name, cookies *cred.Authority, answer func(applying.Request) applying.Answer) (reply any, err error) {
	packed, by := cookies.Open(requestPurpose(n), r.Sealed)
	if by == nil {
		return nil, Errorf(CodeForbidden, "the request is not sealed with this node's cookie")
	}
	var step applying.Request
	if step.File, err = unpack(packed, &step); err != nil {
		return nil, Errorf(CodeBadRequest, "the sealed request is malformed")
	}
	return sealedReply{by.Seal(answerPurpose(r.Sealed), pack(answer(step), nil))}, nil
}

// pack compresses one line of JSON, and then a file as it is.
func pack(head any, file []byte) []byte {
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	_ = json.NewEncoder(w).Encode(head) // these types can be encoded, and a write to a buffer can't fail
	_, _ = w.Write(file)
	_ = w.Close()
	return packed.Bytes()
}

func unpack(packed []byte, head any) (file []byte, _ error) {
	r, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}
	all, err := io.ReadAll(io.LimitReader(r, unzippedMax))
	if err != nil {
		return nil, err
	}
	line, file, _ := bytes.Cut(all, []byte("\n"))
	return file, json.Unmarshal(line, head)
}

func checkFile(r Request) error {
	if len(r.Sealed) == 0 {
		return missing("sealed")
	}
	return nil
}
