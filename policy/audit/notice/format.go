package notice

// This file makes the body that a receiver gets. Nothing in a text may act as markup, because apps and users write parts of it.

import (
	"encoding/json"
	"regexp"
	"strings"

	"github.com/regent/regent/policy"
)

// Format is the form of a webhook's body.
type Format string

// The formats.
const (
	JSON       Format = "json"
	Slack      Format = "slack"
	Mattermost Format = "mattermost"
)

// Body returns the notice as JSON in this format.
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
	case Mattermost: // Mattermost rewrites <!channel> and <URL|text> even in a block of code.
		body, _ = json.Marshal(map[string]string{"text": "```\n" + n.InertText() + "\n```"})
	default:
		n.Text = n.InertText()
		body, _ = json.Marshal(n)
	}
	return body
}

var (
	slackTag = regexp.MustCompile(`<([!@#]|[^>]*[|:])[^>]*>`)
	// A gap in one of these makes it plain text. The name of a node, such as n1@all, is no mention.
	markup = regexp.MustCompile(`(?i)\B@|_@|\]\(|://|\bwww\.|\b(mailto|tel):|&#?\w+;|` + "``+")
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
