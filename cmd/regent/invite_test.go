package main

import (
	"bytes"
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/regent/regent/tests/kit/output"
)

var someInvitation = invitation{[]byte("the cookie\n"), []byte("servers: [regent@a] # \xff\n")}

func TestTokenSurvivesCopying(t *testing.T) {
	token := someInvitation.token()
	texts := []string{
		"<" + token + ">", token[:30] + "\nSorry, again:\n" + token, token + "\n> " + token, strings.ReplaceAll(token, "-", "\u2011"),
		strings.ReplaceAll(token, ".", "=\r\n=2E"), "\xff\xfe" + strings.Join(strings.Split(token+"\r\n", ""), "\x00") + "\x00",
		token, "$ regent invite\r\n" + token + "\r\nalice@a:~$ ", `"` + token + `"`, "\x1b[200~" + token + "\x1b[201~\r",
		regexp.MustCompile(`.{20}`).ReplaceAllString(token, "  $0\n"),
	}
	for _, gap := range []string{
		"\n", "\n> ", " \r\n> > ", "\n>>", "\n| ", "\n AB> ", "=\r\n", "=20\n", "=E2=80=8B", "\u200b", "\u00ad", "\\\n", "<wbr>", "<br />\n&gt;&nbsp;",
	} {
		for i := range token {
			texts = append(texts, "Hello,\n"+gap+token[:i]+gap+token[i:]+"\nBye")
		}
	}
	for _, text := range texts {
		if got, err := parseToken([]byte(text)); err != nil || !bytes.Equal(got.cookie, someInvitation.cookie) || !bytes.Equal(got.file, someInvitation.file) {
			t.Errorf("%q: got %q, %v", text, got, err)
		}
	}
}

func TestJoinDoesNotChooseBetweenTwoTokens(t *testing.T) {
	other := invitation{[]byte("an older cookie"), someInvitation.file}
	if _, err := parseToken([]byte(other.token() + "\n" + someInvitation.token())); err == nil || !strings.Contains(err.Error(), "two different tokens") {
		t.Error(err)
	}
}

func TestEachDamageOfATokenIsFound(t *testing.T) {
	token := someInvitation.token()
	for i := range token {
		for _, text := range []string{token[:i], token[i+1:], token[:i] + token[i+1:], token[:i] + string(token[i]^1) + token[i+1:]} {
			if _, err := parseToken([]byte(text)); err == nil || !strings.Contains(err.Error(), "damaged or cut off") {
				t.Errorf("%q: %v", text, err)
			}
		}
	}
}

func TestNoErrorShowsAToken(t *testing.T) {
	token, dir := someInvitation.token(), t.TempDir()
	for _, args := range [][]string{
		{token}, {"join", token}, {"join", "--token", token}, {"join", "--token=" + token}, {"join", "--timeout", token},
		{"invite", token}, {"init", token}, {"join"},
	} {
		var out output.Buffer
		code := Main(t.Context(), append(args, "--dir", dir), strings.NewReader(token[:len(token)-1]), &out, &out)
		if code != exitUsage || strings.Contains(out.String(), strings.Split(token, ".")[1]) {
			t.Errorf("%v: exit code %d:\n%s", args, code, &out)
		}
	}
}

func TestJoinDoesNotWaitForTheRestOfACutPaste(t *testing.T) {
	silent, w := io.Pipe()
	defer func() { _ = w.Close() }()
	var out output.Buffer
	in := io.MultiReader(strings.NewReader(someInvitation.token()[:30]+"\n"), silent)
	if Main(t.Context(), []string{"join", "--dir", t.TempDir()}, in, &out, &out); !strings.Contains(out.String(), "the token is damaged or cut off") {
		t.Error(&out)
	}
}
