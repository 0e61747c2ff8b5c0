// Package requests (not for users) has the rules about requests that a node and its clients share: how often a login may ask, what a
// viewer gets to see, and when "regent accept" is refused.
package requests

// The requests in one second that a node allows each login. Commands keep to these limits.
const (
	CommandRate = 10 // with one verb
	CookieRate  = 40 // in its place, when "regent apply" starts, stops or moves apps with the cookie
	StatusRate  = 100
)
