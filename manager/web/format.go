package web

import (
	"fmt"
	"html/template"
	"net/url"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

var templateFuncs = template.FuncMap{
	"static":    func(name string) string { return "/static/" + name + "?v=" + staticVersion() },
	"sentence":  sentence,
	"plain":     plain,
	"short":     short,
	"since":     since,
	"exact":     func(t time.Time) string { return t.Local().Format("2006-01-02 15:04:05.000") },
	"zone":      func() string { return time.Now().Format("MST") },
	"ms":        func(d time.Duration) string { return fmt.Sprintf("%d ms", d.Round(time.Millisecond).Milliseconds()) },
	"counted":   status.Counted,
	"exitText":  explain.ExitText,
	"whatText":  explain.WhatText,
	"nodeTone":  explain.NodeTone,
	"nodeState": explain.NodeStateText,
	"appLink":   appLink,
	"eventLink": eventLink,
	"doLink":    doLink,
	"moveLink":  moveLink,
}

// plain makes one line of a text that may come from any program.
func plain(text string) string {
	text = strings.ReplaceAll(strings.TrimSpace(text), "\n", "; ") // PlainText would show a line break as a broken character
	return status.OneLine(status.PlainText(text))
}

// sentence begins a text with a capital letter, and ends it with a full stop. Use it only if the text does not begin with a name.
func sentence(text string) string {
	first, size := utf8.DecodeRuneInString(text)
	if size == 0 {
		return ""
	}
	return string(unicode.ToUpper(first)) + strings.TrimSuffix(text[size:], ".") + "."
}

// short cuts a text for a list. The app's own page has all of it.
func short(limit int, text string) string {
	if runes := []rune(text); len(runes) > limit {
		return string(runes[:limit-1]) + "…"
	}
	return text
}

// since returns a time as briefly as is clear. It is absolute, so that it stays true in a page that is no longer updated.
func since(t policy.Time) string {
	if t == 0 {
		return ""
	}
	return t.UTC().Local().Format("Jan 2 15:04:05")
}

// eventLink returns a URL that shows an event among its neighbours. It stays valid as long as the history has the event.
func eventLink(e audit.Event) string {
	if e.Seq == 0 { // the store does not have the event yet
		return "/events?until=" + e.Time.Add(time.Second).UTC().Format(time.RFC3339)
	}
	return fmt.Sprintf("/events?at=%d#e%[1]d", e.Seq)
}

// doLink returns the URL of an action's preview. app and node may be empty.
func doLink(verb string, app, node any) string {
	var link strings.Builder
	link.WriteString("/do?do=" + url.QueryEscape(verb))
	for _, field := range [][2]string{{"app", fmt.Sprint(app)}, {"node", fmt.Sprint(node)}} {
		if field[1] != "" {
			link.WriteString("&" + field[0] + "=" + strings.ReplaceAll(url.QueryEscape(field[1]), "%40", "@"))
		}
	}
	return link.String()
}

func appLink(app policy.App) string { return "/apps/" + url.PathEscape(string(app)) }

// moveLink is a short form of doLink. The table of the apps has hundreds of these links.
func moveLink(app policy.App, n node.Name) string {
	return "/move/" + url.PathEscape(string(app)) + "/" + url.PathEscape(string(n))
}
