package unstable

import (
	"github.com/regent/regent/manager/internal/node/keys"
	"github.com/regent/regent/manager/internal/node/roster"
)

// Errors of ChangeCookies. They are RefusalKinds, so that clients can recognize them in a reply.
var (
	ErrNoCookie   = keys.ErrNoCookie
	ErrCookieStep = keys.ErrCookieStep // a step was skipped
	ErrCookieKey  = keys.ErrCookieKey
)

// ErrNameTaken means that a running node has the same name.
var ErrNameTaken = roster.ErrNameTaken
