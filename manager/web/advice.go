package web

import (
	"html/template"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
)

// How does an advice become a step that the reader can take? The sentences of package explain name a command. The page sets it
// apart, and links it to the preview or the page that does the same.
//
// Those sentences also quote: the error of an app, or the reason that a person has typed. A quote stays text, whatever it looks like.

// advisor formats the sentences about one status. The zero advisor makes no links.
type advisor struct {
	document *status.Document
	mayAct   bool
	quotes   func() []string // the texts that a sentence may quote, as far as they have a command
}

func newAdvisor(d *status.Document, v *visit) advisor {
	// All texts of the status count, so that a new field needs no thought here. Most pages have no command, and skip that walk.
	quotes := sync.OnceValue(func() []string {
		return textsWithCommands(reflect.ValueOf([]any{d, v.request.URL.Query(), v.request.PostForm}))
	})
	return advisor{document: d, mayAct: v.mayAct(), quotes: quotes}
}

func textsWithCommands(v reflect.Value) (texts []string) {
	switch v.Kind() {
	case reflect.String:
		// A sentence may have cleaned the text in either way.
		for _, text := range []string{plain(v.String()), status.OneLine(v.String())} {
			if strings.Contains(text, "regent ") {
				texts = append(texts, text)
			}
		}
	case reflect.Pointer, reflect.Interface:
		return textsWithCommands(v.Elem())
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				texts = append(texts, textsWithCommands(value)...)
			}
		}
	case reflect.Slice, reflect.Map:
		for _, element := range v.Seq2() {
			texts = append(texts, textsWithCommands(element)...)
		}
	}
	return texts
}

var commandInText = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`: (regent [a-z].*?)(?:\. |$)`) })

// Prose escapes a text, and sets its own commands apart.
func (a advisor) Prose(text string) template.HTML {
	text = plain(text)
	var html strings.Builder
	done := 0
	for _, match := range commandInText().FindAllStringSubmatchIndex(text, -1) {
		begin, end := match[2], match[3]
		command := text[begin:end]
		if a.isQuoted(command) {
			continue
		}
		marked := "<code>" + template.HTMLEscapeString(command) + "</code>"
		if link := a.linkOf(command); link != "" {
			marked = `<a href="` + template.HTMLEscapeString(link) + `">` + marked + "</a>"
		}
		html.WriteString(template.HTMLEscapeString(text[done:begin]) + marked)
		done = end
	}
	html.WriteString(template.HTMLEscapeString(text[done:]))
	return template.HTML(html.String())
}

// isQuoted reports whether a command may have begun in a quote. In doubt it says yes: the buttons of an app offer the same steps.
func (a advisor) isQuoted(command string) bool {
	if a.quotes == nil {
		return false
	}
	const wordsMax = 3 // "regent", the verb, and the app or node. What follows may be cut off, or belong to the sentence
	words := strings.SplitN(strings.TrimSuffix(command, "…"), " ", wordsMax+1)
	start := strings.Join(words[:min(len(words), wordsMax)], " ")
	start = strings.TrimRight(start, ".,;)\"")
	return slices.ContainsFunc(a.quotes(), func(quote string) bool { return strings.Contains(quote, start) })
}

// linkOf returns where the page does what a command does. It returns "" for a command that needs a terminal, and for a viewer's actions.
func (a advisor) linkOf(command string) string {
	if a.document == nil {
		return ""
	}
	words := strings.Fields(command)[1:]
	var app policy.App
	var node string
	for i, word := range words[1:] { // the shape of the command remains
		switch {
		case app == "" && a.document.FindApp(policy.App(word)) != nil && (i == 0 || words[i] == "--app"):
			app = policy.App(word)
			words[i+1] = "APP"
		case node == "" && slices.ContainsFunc(a.document.KnownNodes(), func(n status.Node) bool { return string(n.Name) == word }):
			node = word
			words[i+1] = "NODE"
		}
	}
	shape := strings.Join(words, " ")
	switch shape {
	case "why APP":
		return appLink(app)
	case "why APP --without NODE":
		return appLink(app) + "#forecast"
	case "events --app APP":
		return "/events?app=" + url.QueryEscape(string(app))
	case "nodes":
		return "/nodes"
	}
	if !a.mayAct {
		return ""
	}
	switch shape {
	case "logs APP", "logs APP --follow":
		return appLink(app) + "#logs"
	case "takeover APP", "takeover APP --to NODE", "takeover APP --to NODE --lose-data", "start APP --on NODE":
		if node == "" { // the reader chooses one
			return appLink(app) + "#forecast"
		}
		return doLink(words[0], app, node) // the preview asks about a loss
	case "start APP", "stop APP", "restart APP", "reset APP", "trigger APP", "resume", "resume APP", "undrain NODE",
		"permit APP true --on NODE", "accept APP --on NODE", "forget APP", "forget NODE":
		return doLink(words[0], app, node)
	case "reset APP --accept-settings", "reset APP --forget-ports", "stop APP --group", "drain NODE --force":
		return doLink(words[0], app, node) + "&with=" + strings.TrimPrefix(words[2], "--")
	}
	return ""
}
