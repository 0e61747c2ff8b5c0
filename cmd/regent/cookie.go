package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/spf13/cobra"
)

func newCookie() *cobra.Command {
	cmd := group(&cobra.Command{
		Use:   "cookie",
		Short: "The cluster's secret, and logins for people",
		Long: `The cookie is the secret that all nodes of a cluster share. Whoever has it controls the
whole cluster. The cookie never crosses the network: each machine derives the same keys and
certificates from it.`,
		Example: `  regent cookie init
  regent cookie show
  regent cookie creds --context regent`,
	})
	cmd.AddCommand(newCookieInit(), newCookieShow(), newCookieRotate(), newCookieCreds(), newCookieLogins(), newCookieRevoke())
	return cmd
}

func newCookieInit() *cobra.Command {
	var s CookieSource
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Make the cookie file, with 256 random bits and mode 0400",
		Example: `  regent cookie init
  regent cookie init --cookie-file /etc/regent/cookie`,
		Args: arguments(false),
		RunE: func(cmd *cobra.Command, _ []string) error {
			path, err := s.path()
			if err != nil {
				return failed("cookie init", err)
			}
			if path == "" {
				return usage("cookie init", "REGENT_COOKIE holds the cookie, so no file is used; unset it or name one with --cookie-file")
			}
			if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
				return failed("cookie init", cookieExists(path, err))
			}
			if _, err := s.Load(); err != nil {
				return err
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "made %s; copy it to the other machines of the cluster, mode 0400\n", path)
			return failed("cookie init", err)
		},
	}
	cookieFileFlag(cmd.Flags(), &s.File)
	return cmd
}

func cookieExists(path string, err error) error {
	if err != nil {
		return err
	}
	return &ExitError{
		Code: exitFailed, What: "cookie init", Err: fmt.Errorf("%s exists already", path),
		Hint: "does a cluster use it? Then keep it. To replace it, first run: regent cookie init --cookie-file " + path + ".next; then run: regent cookie rotate",
	}
}

// shownCookie is the document of "cookie show --json".
type shownCookie struct {
	Schema      int    `json:"schema"`
	Fingerprint string `json:"fingerprint"`
	File        string `json:"file"` // "" if the cookie is in $REGENT_COOKIE
}

func newCookieShow() *cobra.Command {
	var s CookieSource
	var cluster string
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "show",
		Short: "Print the cookie's fingerprint, which is no secret",
		Long: `Prints the fingerprint of the cookie. Two machines that print the same fingerprint have the
same cookie. With another --cluster, the same cookie has another fingerprint.`,
		Example: `  regent cookie show
  regent cookie show --json`,
		Args: arguments(false),
		RunE: func(cmd *cobra.Command, _ []string) error {
			path, err := s.path()
			if err != nil {
				return failed("cookie show", err)
			}
			s.Insecure = true // a weak cookie may be shown too
			c, err := s.LoadExisting()
			if err != nil {
				return failed("cookie show", err)
			}
			if asJSON {
				return printJSON(cmd.OutOrStdout(), shownCookie{Schema: 1, Fingerprint: c.Fingerprint(cluster), File: path})
			}
			_, err = fmt.Fprintln(cmd.OutOrStdout(), c.Fingerprint(cluster))
			return failed("cookie show", err)
		},
	}
	cookieFileFlag(cmd.Flags(), &s.File)
	cmd.Flags().StringVar(&cluster, "cluster", defaultCluster, "`NAME` of the cluster")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	return cmd
}
