package bus

import (
	"slices"
	"testing"
)

func TestAppMayNotDeleteOrAlterItsStreams(t *testing.T) {
	r := testCluster.AppRights("my@app")
	if r.Store != "regent_default_app_my-app" || r.Inbox != "_INBOX.regent.default.app.my=40app" {
		t.Errorf("store %q, inbox %q", r.Store, r.Inbox)
	}
	for _, call := range []string{"DELETE", "PURGE", "UPDATE", "MSG.DELETE"} {
		for _, stream := range []string{r.Store, "KV_" + r.Store} {
			if subject := "$JS.API.STREAM." + call + "." + stream; !slices.Contains(r.Deny, subject) {
				t.Errorf("an old instance could undo what fences it: %s", subject)
			}
		}
	}
}
