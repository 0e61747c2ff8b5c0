package trap

// These services write their state only for a moment, or as other users. So only their settings say where it is.

import (
	"cmp"
	"path"
	"strings"

	"github.com/regent/regent/internal/lazy"
)

const homes = "/home/*"

func postfixMail(s Settings) []string {
	if box := s.value("home_mailbox"); box != "" && box != emptyValue {
		return withRoot([]string{path.Join(homes, box)})
	}
	return nil
}

// variable matches one of Dovecot 2.3, such as %u, and the beginning of one of 2.4, such as %{user | domain}.
var variable = lazy.Compile(`[^/]*%.*`)

var homeOfUser = lazy.Compile(`^/home/%[^/]*`)

// dovecotMail reads mail_location of version 2.3, and the settings that replace it in 2.4.
func dovecotMail(s Settings) (patterns []string) {
	places := strings.Split(s.value("mail_location"), ":")
	places = append(places, s.value("mail_path"), s.value("mail_inbox_path"))
	if strings.Join(places, "") == "" { // Dovecot then tries these
		places = []string{"~/Maildir", "~/mail", "/var/mail/%u"}
	}
	home := homes
	if own := s.value("mail_home"); path.IsAbs(own) && !strings.HasPrefix(own, "/home/%") {
		home = own
	}
	for _, place := range places {
		place = strings.TrimPrefix(place, "INBOX=")
		for _, short := range []string{"~", "%h", "%{home}"} {
			if rest, ok := strings.CutPrefix(place, short); ok {
				place = home + rest
			}
		}
		if !path.IsAbs(place) {
			continue
		}
		place = homeOfUser.ReplaceAllString(place, homes)
		patterns = append(patterns, path.Clean(variable.ReplaceAllString(place, "")))
	}
	return withRoot(patterns)
}

// withRoot adds the mail of root, whose home is elsewhere.
func withRoot(patterns []string) []string {
	for _, each := range patterns {
		if box, ok := strings.CutPrefix(each, homes+"/"); ok {
			patterns = append(patterns, path.Join("/root", box))
		}
	}
	return patterns
}

func dnsmasqLeases(s Settings) []string {
	return []string{cmp.Or(s.value("dhcp-leasefile"), "/var/lib/misc/dnsmasq.leases")}
}
