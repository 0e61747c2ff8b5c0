package access

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// This file decides which logins and certificates end soon, and says so.

// expiryWarning is how long before its end a login or a certificate is a trouble.
const expiryWarning = 14 * 24 * time.Hour

// Expiry is a login or a certificate.
type Expiry struct {
	What string // such as "the certificate FILE"
	Ends time.Time
}

// IsDue reports whether the item has ended, or ends soon. The zero time is never.
func (i Expiry) IsDue(now time.Time) bool { return !i.Ends.IsZero() && i.Ends.Sub(now) < expiryWarning }

// Text says when the item ends.
func (i Expiry) Text(now time.Time) string {
	verb := "expires"
	if !now.Before(i.Ends) {
		verb = "has expired"
	}
	return fmt.Sprintf("%s %s on %s", i.What, verb, i.Ends.UTC().Format("2006-01-02 at 15:04 MST"))
}

// namedMax keeps the advice within the size of a remark.
const namedMax = 3

// ExpiryText names the items that are due. It is empty if there are none.
func ExpiryText(now time.Time, items []Expiry) string {
	var texts []string
	for _, i := range slices.SortedStableFunc(slices.Values(items), func(a, b Expiry) int { return a.Ends.Compare(b.Ends) }) {
		if i.IsDue(now) && len(texts) < namedMax && !slices.Contains(texts, i.Text(now)) {
			texts = append(texts, i.Text(now))
		}
	}
	return strings.Join(texts, ", and ")
}

// AskServers reports whether a node should fetch the certificates of its servers again. An open connection keeps showing
// the old one. due says that one of them ends soon, so that somebody may be replacing it.
func AskServers(sinceLast time.Duration, due, reconnected bool) bool {
	return reconnected || sinceLast >= 5*time.Minute || due && sinceLast >= 15*time.Second
}

// ExpiringLogins returns a sentence for each name whose last valid login ends soon. A login that has ended is no longer listed.
func ExpiringLogins(now time.Time, all Logins, servers Servers) (texts []string) {
	valid := slices.DeleteFunc(slices.Clone(all), func(l Login) bool { return servers.Check(l, now) != nil })
	for _, l := range valid {
		outlasts := func(other Login) bool {
			return strings.EqualFold(other.Name, l.Name) && (other.Expires.IsZero() || other.Expires.After(l.Expires))
		}
		if item := (Expiry{"the login of " + l.Name, l.Expires}); item.IsDue(now) && !slices.ContainsFunc(valid, outlasts) {
			texts = append(texts, item.Text(now))
		}
	}
	return texts
}
