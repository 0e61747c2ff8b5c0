package web

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"embed"
	"fmt"
	"html/template"
	"io/fs"
	"mime"
	"net/http"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy/status"
)

// How does a request become a page? Each path has a view, which collects what its template shows. The same view and
// template also send the live updates (live.go). So the script in the browser knows nothing about the cluster.

//go:embed templates static
var files embed.FS

// Page is the page in the browser.
type Page struct {
	listener  *Listener
	loginHelp string
	routes    http.Handler

	tokens, sessions passes
	loads, streams   quota
	actions          actions
}

// NewPage returns a page that nobody can use until Admit is called. loginHelp says how to get a link.
func NewPage(l *Listener, loginHelp string) *Page {
	p := &Page{listener: l, loginHelp: loginHelp}
	mux := http.NewServeMux()
	show := func(pattern string, newView func(*visit) view) {
		mux.Handle("GET "+pattern, p.withLogin(func(w http.ResponseWriter, v *visit) { p.show(w, v, http.StatusOK, newView(v)) }))
	}
	show("/{$}", newAppsView)
	show("/apps/{app}", newAppView)
	show("/nodes", newNodesView)
	show("/events", newEventsView)
	show("/do", newConfirmView)
	show("/actions/{id}", p.newProgressView)
	mux.Handle("GET /move/{app}/{node}", p.withLogin(leadToMove))
	mux.Handle("POST /do", p.withLogin(p.act))
	mux.HandleFunc("GET /login", p.login)
	mux.HandleFunc("POST /logout", p.logout)
	mux.HandleFunc("GET /static/{file}", serveStatic)
	p.routes = http.NewCrossOriginProtection().Handler(mux)
	return p
}

// Close stops waiting for the results of actions. Call it when no more requests come.
func (p *Page) Close() { p.actions.close() }

const contentPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

// pageMax is the time for one answer, including the wait for the cluster.
const pageMax = 30 * time.Second

func (p *Page) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", contentPolicy)
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Referrer-Policy", "same-origin")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Cache-Control", "no-store")
	if err := p.listener.refusal(r); err != nil {
		http.Error(w, sentence(err.Error())+"\nA node also serves /metrics, /active/APP, /healthz and /readyz, to everybody.", http.StatusForbidden)
		return
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(pageMax))
	r.Body = http.MaxBytesReader(w, r.Body, headersMax)
	p.routes.ServeHTTP(w, r)
}

// view is the part of a page below the strip.
type view interface {
	// update fills the view from a picture. news is true if the history may have grown. The result reports whether the
	// view may have changed for another reason than a new picture.
	update(ctx context.Context, p remote.Picture, news bool) bool
	head() head
}

// head says how to show a view.
type head struct {
	Template string
	Title    string
	Quick    bool // the view changes without events, so it is updated every second
	NotFound bool
	Waits    bool // without JavaScript, the page loads itself again
}

// frame is what the templates get.
type frame struct {
	remote.Picture
	head
	advisor
	View   any
	Name   string // of the visitor
	Role   string
	MayAct bool
}

func newFrame(v *visit, p remote.Picture, content view) frame {
	return frame{
		Picture: p, head: content.head(), advisor: newAdvisor(p.Document, v), View: content,
		Name: v.Name, Role: string(v.role), MayAct: v.mayAct(),
	}
}

// advisedRow is what the template of a row gets.
type advisedRow struct {
	appRow
	advisor
}

// Advised adds to a row what its notes need.
func (f frame) Advised(r appRow) advisedRow { return advisedRow{r, f.advisor} }

// HasLogs reports whether the reader can see the app's output.
func (r advisedRow) HasLogs() bool { return r.mayAct && !r.Singleton }

// Age returns for the script how old the picture is, in milliseconds.
func (f frame) Age() int64 { return time.Since(f.Taken).Milliseconds() }

// AsOf says when and from where the picture is.
func (f frame) AsOf() string {
	switch {
	case f.Taken.IsZero():
		return "No picture yet"
	case f.Node == "":
		return "As of " + f.Taken.Format(status.TimeFormat)
	}
	return fmt.Sprintf("As %s saw it at %s", f.Node, f.Taken.Format(status.TimeFormat))
}

func (p *Page) show(w http.ResponseWriter, v *visit, code int, content view) {
	if wantsUpdates(v.request) {
		p.stream(w, v, content)
		return
	}
	const maxAge = 100 * time.Millisecond
	picture := v.Watcher.Look(v.request.Context(), maxAge)
	content.update(v.request.Context(), picture, true)
	f := newFrame(v, picture, content)
	if f.NotFound {
		code = http.StatusNotFound
	}
	zipped := writeHeader(w, v.request, code, "text/html; charset=utf-8")
	// With the header the browser begins to prepare the new page. That takes longer than the template does for 200 apps.
	_ = http.NewResponseController(w).Flush()
	body, err := render("page", f)
	if err != nil {
		body = []byte(notShown + template.HTMLEscapeString(err.Error()))
	}
	if zipped {
		body = compress(body)
	}
	_, _ = w.Write(body)
}

const notShown = "The page can't be shown: "

// notice is a page for people who are not logged in. It tells nothing about the cluster.
type notice struct {
	advisor
	Title  string
	Lines  []string
	Reload bool
}

func writeNotice(w http.ResponseWriter, n notice) {
	body, _ := render("notice", n) // this template can't fail
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(http.StatusUnauthorized)
	_, _ = w.Write(body)
}

// writeHeader announces a compressed body if the browser allows it. That is safe, because no page has a secret.
func writeHeader(w http.ResponseWriter, r *http.Request, code int, contentType string) (zipped bool) {
	w.Header().Set("Content-Type", contentType)
	w.Header().Add("Vary", "Accept-Encoding")
	if zipped = strings.Contains(r.Header.Get("Accept-Encoding"), "gzip"); zipped {
		w.Header().Set("Content-Encoding", "gzip")
	}
	w.WriteHeader(code)
	return zipped
}

// working lets the page use only one processor at a time. The node needs the others to renew its lease.
var working sync.Mutex

func compress(body []byte) []byte {
	working.Lock()
	defer working.Unlock()
	var zipped bytes.Buffer
	w, _ := gzip.NewWriterLevel(&zipped, gzip.BestSpeed) // neither that nor a write to a buffer can fail
	_, _ = w.Write(body)
	_ = w.Close()
	return zipped.Bytes()
}

// templates are parsed at their first use, so that they cost a node without visitors nothing.
var templates = sync.OnceValue(func() *template.Template {
	t := template.New("").Funcs(templateFuncs)
	t.Funcs(template.FuncMap{"view": func(f frame) (template.HTML, error) {
		var body strings.Builder
		err := t.ExecuteTemplate(&body, f.Template, f)
		return template.HTML(body.String()), err // the inner template has escaped all values
	}})
	names, _ := fs.Glob(files, "templates/*")
	for _, name := range names {
		text, _ := files.ReadFile(name)
		template.Must(t.Parse(strings.ReplaceAll(string(text), "\t", ""))) // with 200 apps, the indentation would be a tenth of the page
	}
	return t
})

func render(name string, data any) ([]byte, error) {
	working.Lock()
	defer working.Unlock()
	var body bytes.Buffer
	err := templates().ExecuteTemplate(&body, name, data)
	return body.Bytes(), err
}

// staticFile is compressed only once, because it needs no login.
type staticFile struct{ plain, zipped []byte }

var staticFiles = sync.OnceValue(func() map[string]staticFile {
	all := map[string]staticFile{}
	names, _ := fs.Glob(files, "static/*")
	for _, name := range names {
		text, _ := files.ReadFile(name)
		all[path.Base(name)] = staticFile{text, compress(text)}
	}
	return all
})

// staticVersion is part of the URL of each static file, so that browsers may keep the files.
var staticVersion = sync.OnceValue(func() string {
	var all []byte
	names, _ := fs.Glob(files, "static/*")
	for _, name := range names {
		text, _ := files.ReadFile(name)
		all = append(all, text...)
	}
	return hashOf(string(all))[:8]
})

func serveStatic(w http.ResponseWriter, r *http.Request) {
	name := r.PathValue("file")
	file, found := staticFiles()[name]
	if !found {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Cache-Control", "max-age=31536000, immutable")
	body := file.plain
	if writeHeader(w, r, http.StatusOK, cmp.Or(mime.TypeByExtension(path.Ext(name)), "text/plain; charset=utf-8")) {
		body = file.zipped
	}
	_, _ = w.Write(body)
}
