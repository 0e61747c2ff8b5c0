package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/config/tree"
)

func newInvite() *cobra.Command {
	var s setup
	return s.bindDir(&cobra.Command{
		Use:   "invite",
		Short: "Print the token with which another machine joins",
		Long: `Prints one line with this machine's cookie and configuration file, for "regent join".
The token is as secret as the cookie, and is valid until you replace the cookie.`,
		Example: `  regent invite | ssh b sudo regent join`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cookie, noCookie := os.ReadFile(s.cookie.File)
			file, noFile := os.ReadFile(s.file)
			if err := cmp.Or(noCookie, noFile); err != nil {
				return failure("invite", "%w", err).WithHint("run this on a machine of the cluster. For a new cluster, run first: regent init FILE")
			} else if err := s.load(s.file, file, true); err != nil {
				return err
			} else if isTerminal(cmd.OutOrStdout()) {
				warnf(cmd, "whoever has this token controls the cluster. On the other machine, run %sregent join, and paste it", s.sudo)
			}
			return printf(cmd, "%s\n", invitation{cookie, file}.token())
		},
	})
}

// invitation is all that a machine needs to join a cluster.
type invitation struct{ cookie, file []byte }

const tokenPrefix = "regent-invite."

var tokenForm = lazy.Compile(`regent-invite\.([\w-]*)\.?([\w-]*)\.?[0-9a-f]{0,16}`) // also of a cut token; printError hides it

// token ends with a checksum, which also shows that a paste is complete.
func (i invitation) token() string {
	text := tokenPrefix + base64.RawURLEncoding.EncodeToString(i.cookie) + "." + base64.RawURLEncoding.EncodeToString(i.file)
	return fmt.Sprintf("%s.%.8x", text, sha256.Sum256([]byte(text)))
}

// mailMarks matches what mail puts into a token: tags and entities of HTML, bytes of quoted-printable, colours, initials
// before a quote, and any character that no token has, such as a line break or the > of a reply.
var mailMarks = lazy.Compile(`(?m)</?[a-zA-Z]{1,10}(?: [^<>\n]*|/)?>|&#?\w+;|=[0-9A-F]{2}|\x1b\[[0-9;]*m|^[ \t>]*[A-Z]\pL{0,15}> |[^\w.-]`)

// typedAgain undoes the typography of word processors, and quoted-printable for the punctuation of a token.
var typedAgain = strings.NewReplacer("\u2010", "-", "\u2011", "-", "\u2013", "--", "\u2014", "--", "=2E", ".", "=2D", "-", "=5F", "_")

// parseToken ignores the text around a token, and what a mail or a terminal has added. The checksum shows whether that has worked.
func parseToken(input []byte) (found invitation, _ error) {
	const hint = "on a machine of the cluster, run: regent invite. Copy its whole output, or use a pipe: regent invite | ssh HOST regent join"
	text := mailMarks.ReplaceAllString(typedAgain.Replace(string(tree.PlainText(input))), "")
	problem := "there is no token on standard input, or its start is damaged or cut off"
	for _, rest := range strings.Split(text, tokenPrefix)[1:] { // a reply may also quote a damaged token
		var i invitation
		m := tokenForm.FindStringSubmatch(tokenPrefix + rest)
		i.cookie, _ = base64.RawURLEncoding.DecodeString(m[1]) // the comparison finds all errors
		switch i.file, _ = base64.RawURLEncoding.DecodeString(m[2]); {
		case i.token() != m[0]:
			problem = "the token is damaged or cut off"
		case found.cookie == nil:
			found = i
		case found.token() != m[0]:
			return invitation{}, usage("join", "the input has two different tokens").WithHint("paste only one of them")
		}
	}
	if found.cookie == nil {
		return found, usage("join", "%s", problem).WithHint(hint)
	}
	return found, nil
}

// readToken reads until a line completes the token, the input ends, or no further line comes for two seconds.
func readToken(cmd *cobra.Command) (invitation, error) {
	if f, ok := cmd.InOrStdin().(*os.File); ok {
		if state, err := term.MakeRaw(int(f.Fd())); err == nil { // a terminal would show the token, and cut it at 4096 bytes
			defer func() { _ = term.Restore(int(f.Fd()), state) }()
			fmt.Fprint(cmd.ErrOrStderr(), "Paste the output of regent invite, and press Enter. It is not shown.\r\n")
		}
	}
	ctx, chunk := cmd.Context(), make([]byte, 64<<10)
	for input := []byte(nil); ; {
		n, err := runInterruptibly(ctx, func() (int, error) { return cmd.InOrStdin().Read(chunk) })
		input = append(input, chunk[:n]...)
		ended := err != nil || len(input) > 2*config.SizeMax || bytes.ContainsAny(chunk[:n], "\x03\x04") // Ctrl-C, Ctrl-D
		if ended || bytes.ContainsAny(chunk[:n], "\r\n") && len(bytes.TrimSpace(input)) > 0 {
			if i, err := parseToken(input); err == nil || ended {
				return i, err
			}
			soon, cancel := context.WithTimeout(cmd.Context(), 2*time.Second)
			defer cancel()
			ctx = soon
		}
	}
}
