package notice

import (
	"encoding/json"
	"html"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/trouble"
)

// chatBody has the fields that the chats read.
type chatBody struct {
	Type, Text string
	Mrkdwn     *bool
	Blocks     []struct{ Text struct{ Type, Text string } }
}

func bodyOf(t *testing.T, f Format, detail string) (b chatBody) {
	t.Helper()
	e := audit.Event{Type: audit.AppExited, App: "web", Node: "n1@all", Detail: detail}
	if err := json.Unmarshal(f.Body(MessageOf(e).Notice("c", "h", time.Time{}, false)), &b); err != nil {
		t.Fatal(err)
	}
	return b
}

func TestTextIsNeverMarkup(t *testing.T) {
	live := regexp.MustCompile(`(?i)<[!@#]|<[^>]*[|:].*>|(^|[^a-z0-9])@\w|\]\(|://|www\.|mailto:|&#\w+;|&commat;|` + "``|\n")
	readable := strings.NewReplacer("\u200b", "", "‹", "<", "›", ">", "\n", "; ")
	for _, detail := range []string{
		"<!channel>", "<!here|x>", "<!subteam^S1>", "<@U123>", "<#C1>", "<<!all>>", "<a <!channel>", "<http://a.example|click>", "<a.example|b>",
		"@channel", "x @all", "(@here)", "_@all_", "a-@all", "@@all", "&#64;all", "&commat;all", "[a](//b.example)", "![a](b.png)",
		"https://a.example", "WWW.a.example", "mailto:a", "```", "a\n````\n@all", "a\n~~~\n# b", "&lt;!channel&gt;",
	} {
		for _, f := range []Format{JSON, Slack, Mattermost} {
			text := bodyOf(t, f, detail).Text
			if f == Mattermost {
				text = strings.TrimSuffix(strings.TrimPrefix(text, "WARNING\n```\n"), "\n```")
			}
			if found := live.FindString(text); found != "" {
				t.Errorf("%s: %q has %q", f, text, found)
			}
			if f == Slack {
				text = html.UnescapeString(text)
			}
			if !strings.Contains(readable.Replace(text), readable.Replace(detail)) {
				t.Errorf("%s: %q has become %q", f, detail, text)
			}
		}
	}
}

func TestOrdinaryTextStaysAsItIs(t *testing.T) {
	const detail = "exit status 1: got <nil> from n2@b.example & 2 > 1 [x] (y)"
	if b := bodyOf(t, JSON, detail); !strings.HasSuffix(b.Text, "n1@all ("+detail+")") || b.Type != "app_exited" {
		t.Errorf("%+v", b)
	}
}

func TestChatsAcceptTheBody(t *testing.T) {
	for _, detail := range []string{"a", strings.Repeat("&", 1900), strings.Repeat("<\n", 950), strings.Repeat("@", 9000)} {
		// Mattermost takes "type" for the type of the post, and refuses unknown ones.
		if b := bodyOf(t, Mattermost, detail); b.Type != "" || !strings.HasPrefix(b.Text, "WARNING\n```\nCluster c: web") || !strings.HasSuffix(b.Text, "\n```") {
			t.Errorf("Mattermost: %+v", b)
		}
		b := bodyOf(t, Slack, detail)
		if text := b.Blocks[0].Text; b.Type != "" || *b.Mrkdwn || text.Type != "plain_text" || text.Text != b.Text || utf8.RuneCountInString(text.Text) > 3000 {
			t.Errorf("Slack: %+v", b)
		}
	}
}

func TestOnlyACriticalMessageRingsLoudly(t *testing.T) {
	for _, c := range []struct {
		message           Message
		keyword, priority string
	}{
		{Message{Level: trouble.Critical}, "CRITICAL", "5"},
		{Message{Level: trouble.Critical, Over: true}, "INFO", "2"},
		{Message{Level: trouble.Warning}, "WARNING", "3"},
		{Message{Level: trouble.Resolved}, "OK", "2"},
	} {
		c.message.Incident = "a-1"
		c.message.Text = "CRITICAL\r\nX-Priority: 5"
		n := c.message.Notice("c", "h", time.Time{}, false)
		if h := Ntfy.Headers(n); h["X-Priority"] != c.priority || h["X-Title"] != "regent: "+c.keyword {
			t.Errorf("ntfy gets %v for %+v", h, c.message)
		}
		if body := string(Mattermost.Body(n)); !strings.HasPrefix(body, `{"text":"`+c.keyword+"\\n```") {
			t.Errorf("Mattermost gets %s for %+v", body, c.message)
		}
	}
}

func TestNtfyGetsNeitherAnAttachmentNorALink(t *testing.T) {
	for _, text := range []string{"a\xff", strings.Repeat("@", 9000), strings.Repeat("ä", 9000), "[a](https://b.example)"} {
		body := Ntfy.Body(Message{Text: text}.Notice("c", "h", time.Time{}, false))
		if len(body) >= 4096 || !utf8.Valid(body) {
			t.Errorf("ntfy would attach these %d bytes: %.40q", len(body), body)
		}
		if !strings.HasPrefix(string(body), "Cluster c: ") || strings.Contains(string(body), "://") {
			t.Errorf("the body is %.80q", body)
		}
	}
}
