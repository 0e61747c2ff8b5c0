package bus

import (
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// AppRights are the rights of an app in its own NATS account. The app may do everything there
// except publish to the subjects in Deny.
type AppRights struct {
	Deny  []string // subjects that the app's instances may not publish to
	Inbox string   // prefix of the subjects for replies
	Store string   // name of the stream, and of the bucket, that Deny protects
}

// AppStore is the name of the app's stream and key-value bucket. There the app keeps data that its
// own old instances must not overwrite. Bucket names can't contain @.
func (c Cluster) AppStore(app policy.App) string {
	return root + "_" + string(c) + "_app_" + strings.ReplaceAll(string(app), "@", "-")
}

// AppRights returns the rights of app's instances. No instance may change, empty or delete the
// app's store: an old instance could otherwise remove the protection that stops it from writing.
func (c Cluster) AppRights(app policy.App) AppRights {
	r := AppRights{Inbox: "_INBOX." + c.all(KindApp) + "." + node.Token(string(app)), Store: c.AppStore(app)}
	for _, stream := range []string{r.Store, "KV_" + r.Store} {
		for _, call := range []string{"UPDATE", "PURGE", "DELETE", "MSG.DELETE", "RESTORE", "PEER.REMOVE"} {
			r.Deny = append(r.Deny, "$JS.API.STREAM."+call+"."+stream)
		}
	}
	return r
}
