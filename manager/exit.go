package manager

import (
	"errors"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/run/samehost"
	"github.com/regent/regent/policy/machine"
)

// Exit says how a node ended: its exit code and the reason.
type Exit = machine.Exit

// Exit codes of a node. cmd/regent exits with them.
const (
	ExitOK        = 0
	ExitFailed    = 1
	ExitConfig    = 2 // the configuration or the options are wrong
	ExitMandatory = 3 // a mandatory node was not up in time
	ExitRefused   = 4 // the cookie or the login of this node is refused
	ExitDigest    = 6 // the running nodes have another specification of the apps
	ExitDuplicate = 7 // a node with this name runs already
	ExitApp       = 8 // a permanent app ended
)

func (n *Node) exitFor(err error) Exit {
	e := Exit{Code: ExitFailed, Reason: err.Error()}
	switch {
	case errors.Is(err, ErrOptions), errors.Is(err, ErrConfig), errors.Is(err, embedded.ErrOptions):
		e.Code = ExitConfig
	case errors.Is(err, ErrCookieDropped):
		e.Code, e.Hint = ExitRefused, "copy the cluster's cookie file to this machine. To compare two machines, run on both: regent cookie show"
	case errors.Is(err, kv.ErrOtherCookie):
		e.Code, e.Hint = ExitRefused, kv.Hint(err)
	case errors.Is(err, bus.ErrRefused) && n.plan.external:
		e.Code, e.Hint = ExitRefused, hintLogin
	case errors.Is(err, kv.ErrNoRights):
		e.Code, e.Hint = ExitRefused, kv.Hint(err)
	case errors.Is(err, bus.ErrRefused):
		e.Code, e.Hint = ExitRefused, hintCookie
	case errors.Is(err, embedded.ErrDataDirInUse), errors.Is(err, ErrNameTaken):
		e.Code, e.Hint = ExitDuplicate, "a node with this name runs on this machine already"
	case errors.Is(err, samehost.ErrUnrecognized):
		e.Code, e.Hint = ExitDuplicate, "do these processes belong to the app? Then run: kill -9 -- -GROUP. Otherwise remove the file that lists them"
	case errors.Is(err, embedded.ErrModeChanged):
		e.Hint = "start with the old configuration, or with an empty --data directory. If only server.json is damaged and the other voters run, remove the directory that holds this file"
	case errors.Is(err, embedded.ErrPortTaken):
		e.Hint = "another program uses this port. Stop that program, or choose other ports in the configuration"
	case errors.Is(err, kv.ErrNoJetStream), errors.Is(err, kv.ErrForeignBucket), errors.Is(err, kv.ErrOldServer), errors.Is(err, kv.ErrOverlap),
		errors.Is(err, kv.ErrTooFewServers), errors.Is(err, kv.ErrNoSpace):
		e.Hint = kv.Hint(err)
	case errors.Is(err, errHTTP):
		e.Hint = "another program uses this address. Stop that program, or choose another address with --http"
	case errors.Is(err, ErrState):
		e.Hint = "restore this file, or remove it. Without it, the node waits a few seconds longer at its next start"
	}
	return e
}

const hintCookie = "all nodes of a cluster need the same cookie file; if the cookie was replaced while this node was away, put the new one into its file"

const hintLogin = "check the credentials: --creds, --nkey, --context, user and password or a token in the URL; or tell the server the cookie's key: regent cookie creds --stanza"
