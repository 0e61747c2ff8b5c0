package main

import (
	"cmp"
	"errors"
	"io/fs"
	"os"

	"github.com/spf13/cobra"
)

func newCookie() *cobra.Command {
	return group(&cobra.Command{
		Use:   "cookie",
		Short: "Make logins for people, and manage the cluster's secret",
		Long: `The cookie is the secret that all nodes of a cluster share. Whoever has it controls the
whole cluster. Nodes never send the cookie: each machine derives the same keys and
certificates from it. The token of "regent invite" contains the cookie, so keep it secret too.`,
		Example: `  regent cookie init
  regent cookie show
  regent cookie creds --context regent`,
	}, newCookieInit(), newCookieShow(), newCookieRotate(), newCookieCreds(), newCookieLogins(), newCookieRevoke())
}

func newCookieInit() *cobra.Command {
	var s cookieSource
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Make the cookie file, with 256 random bits and mode 0400",
		Example: `  regent cookie init
  regent cookie init --cookie-file /etc/regent/cookie`,
		RunE: func(cmd *cobra.Command, _ []string) error { return initCookie(cmd, s) },
	}
	cookieFileFlag(cmd.Flags(), &s.File)
	return cmd
}

func initCookie(cmd *cobra.Command, s cookieSource) error {
	path, err := s.path()
	switch _, statErr := os.Lstat(path); {
	case err != nil:
		return err
	case path == "":
		return usage("cookie init", "REGENT_COOKIE holds the cookie, so no file is used. Unset the variable, or name a file with --cookie-file")
	case statErr == nil:
		hint := "does a cluster use this cookie? Then keep it. To replace it, first run: regent cookie init --cookie-file " + path + ".next; then run: regent cookie rotate"
		return failure("cookie init", "%s exists already", path).WithHint(hint)
	case !errors.Is(statErr, fs.ErrNotExist):
		return statErr
	}
	if _, err = s.Load(); err == nil {
		err = printf(cmd, "made %s; copy it to the other machines of the cluster, and keep mode 0400\n", path)
	}
	return err
}

func newCookieShow() *cobra.Command {
	var s cookieSource
	var cluster string
	cmd := &cobra.Command{
		Use:         "show",
		Annotations: reads(onlyCookie),
		Short:       "Print the cookie's fingerprint, which is safe to share",
		Long: `Prints the fingerprint of the cookie. Two machines that print the same fingerprint have the
same cookie. The fingerprint also depends on --cluster.`,
		Example: `  regent cookie show
  regent cookie show --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			s.Insecure = true // a weak cookie may be shown too
			path, noPath := s.path()
			c, err := s.LoadExisting()
			if err != nil {
				return cmp.Or(noPath, err)
			}
			if flaw := c.Flaw(); flaw != "" {
				warnf(cmd, "the cookie has %s, which counts as a part of it and changes the fingerprint", flaw)
			}
			doc := struct {
				Schema      int    `json:"schema"`
				Fingerprint string `json:"fingerprint"`
				File        string `json:"file"` // "" if the cookie is in $REGENT_COOKIE
			}{1, c.Fingerprint(cluster), path}
			return printResult(cmd, doc, doc.Fingerprint+"\n")
		},
	}
	cookieFileFlag(cmd.Flags(), &s.File)
	clusterFlag(cmd.Flags(), &cluster)
	addJSONFlag(cmd)
	return cmd
}
