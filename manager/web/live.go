package web

import (
	"bytes"
	"fmt"
	"net/http"
	"time"

	"github.com/regent/regent/manager/remote"
)

// How does an open page stay true? The script asks for the same URL again, as server-sent events. The event "page" has the new
// HTML. The event "age" says how old the picture is, and shows that the connection still works.

const ageEvery = 3 * time.Second // static/page.js gives up on a connection after four times as long

func (p *Page) stream(w http.ResponseWriter, v *visit, content view) {
	control, ctx := http.NewResponseController(w), v.request.Context()
	_ = control.SetReadDeadline(time.Time{})
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("X-Accel-Buffering", "no") // for nginx
	send := func(event string, data []byte) bool {
		_ = control.SetWriteDeadline(time.Now().Add(pageMax))
		data = bytes.ReplaceAll(bytes.ReplaceAll(data, []byte("\r"), nil), []byte("\n"), []byte("\ndata:"))
		_, err := fmt.Fprintf(w, "event: %s\ndata:%s\n\n", event, data)
		return err == nil && control.Flush() == nil
	}
	var shown lastPicture
	var lastHTML []byte
	v.Watcher.Watch(ctx, func(picture remote.Picture, news bool) time.Duration {
		if _, err := p.identify(v.request); err != nil {
			return 0 // the script connects again, and learns that it needs a login
		}
		changed := content.update(ctx, picture, news)
		f := newFrame(v, picture, content)
		if shown.isNew(picture) || changed {
			html, err := render("live", f)
			if err != nil || !bytes.Equal(html, lastHTML) && !send("page", html) {
				return 0
			}
			lastHTML = html
		}
		switch {
		case !send("age", fmt.Appendf(nil, "%d %s", f.Age(), f.AsOf())):
			return 0
		case f.Quick:
			return time.Second
		}
		return ageEvery
	})
}

func wantsUpdates(r *http.Request) bool { return r.Header.Get("Accept") == "text/event-stream" }
