package notice

// This file makes the body that a receiver gets. Nothing in a text may act as markup, because apps and users write parts of it.

import (
	"encoding/json"
	"strings"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/trouble"
)

// Format is the form of a webhook's body.
type Format string

// The formats.
const (
	JSON       Format = "json"
	Slack      Format = "slack"
	Mattermost Format = "mattermost"
	Ntfy       Format = "ntfy"
)

// Formats has all formats.
var Formats = []Format{JSON, Slack, Mattermost, Ntfy}

// ntfyPriority follows https://docs.ntfy.sh/publish/: 5 is the most urgent, 3 is an ordinary sound, and 2 is silent.
var ntfyPriority = map[trouble.Severity]string{trouble.Critical: "5", trouble.Warning: "3", trouble.Info: "2", trouble.Resolved: "2"}

// Headers returns the HTTP headers that go with the Body. They have no text of an app or a user.
func (f Format) Headers(n Notice) map[string]string {
	if f != Ntfy {
		return map[string]string{"Content-Type": "application/json"}
	}
	return map[string]string{
		"Content-Type": "text/plain; charset=utf-8", // so ntfy renders no Markdown
		"X-Title":      "regent: " + n.keyword(),
		"X-Priority":   ntfyPriority[n.Level],
	}
}

// keyword returns the level as one word, on which a phone can ring.
func (n Notice) keyword() string { return strings.ToUpper(string(n.Level)) }

// Body returns the notice in this format.
func (f Format) Body(n Notice) []byte {
	var body []byte
	switch f {
	case Slack: // Slack shows the block, and makes no links in plain_text. The outer text is for notifications.
		const blockMax = 3000
		if len(forSlack(n.Text)) > blockMax {
			policy.ShortenTexts([]*string{&n.Text}, blockMax/len("&amp;"))
		}
		text, _ := json.Marshal(forSlack(n.Text))
		body = []byte(`{"text":` + string(text) + `,"mrkdwn":false,"unfurl_links":false,"unfurl_media":false,` +
			`"blocks":[{"type":"section","text":{"type":"plain_text","emoji":false,"text":` + string(text) + `}}]}`)
	case Mattermost:
		// Mattermost looks for keywords only outside a block of code. It rewrites <!channel> and <URL|text> even inside.
		body, _ = json.Marshal(map[string]string{"text": n.keyword() + "\n```\n" + n.InertText() + "\n```"})
	case Ntfy: // ntfy turns a long body into an attachment, and also one that is not UTF-8.
		const messageMax = 4000 // its limit is 4,096 bytes
		text := strings.ToValidUTF8(n.InertText(), "?")
		policy.ShortenTexts([]*string{&text}, messageMax)
		body = []byte(text)
	default:
		n.Text = n.InertText()
		body, _ = json.Marshal(n)
	}
	return body
}

var (
	slackTag = lazy.Compile(`<([!@#]|[^>]*[|:])[^>]*>`)
	// A gap in one of these makes it plain text. The name of a node, such as n1@all, is no mention.
	markup = lazy.Compile(`(?i)\B@|_@|\]\(|://|\bwww\.|\b(mailto|tel):|&#?\w+;|` + "``+")
)

// InertText returns the text without mentions, links, images and code fences. A text that has none stays as it is.
func (n Notice) InertText() string {
	return breakMarkup(slackTag.ReplaceAllStringFunc(n.Text, strings.NewReplacer("<", "‹", ">", "›").Replace))
}

func forSlack(text string) string {
	return strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace(breakMarkup(text))
}

func breakMarkup(text string) string {
	const gap = "\u200b" // a space without width
	return markup.ReplaceAllStringFunc(text, func(m string) string {
		if strings.HasSuffix(m, "@") || m[0] == '`' {
			return strings.NewReplacer("@", "@"+gap, "`", "`"+gap).Replace(m)
		}
		return m[:1] + gap + m[1:]
	})
}
