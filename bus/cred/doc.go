// Package cred derives all credentials from a cluster's cookie: NATS operator, accounts and users,
// and the certificates for mutual TLS.
//
// Every process derives the same keys from the same cookie and cluster name. So nothing has to be
// exchanged, and the cookie never crosses the network:
//
//	cookie, cluster ──▶ root ── HKDF, one label per purpose ──▶ operator key
//	                                                            a key that signs for the users of each account
//	                                                            cluster user key, system user key
//	                                                            Ed25519 key of the certificate authority
//	                                                            fingerprint, the cookie's public name
//
// Servers show their certificate to everybody. So anybody who reaches a port can guess cookies
// offline and compare the resulting authority with the certificate. Only a cookie with 256 random
// bits is safe against that. Other cookies are refused unless the user insists. For those, argon2id
// makes guessing slower.
//
// The derived keys and the CA certificate are the same bytes everywhere. Leaf certificates have
// random keys. Clocks don't matter: certificates are valid from 2000 to 2099 and are checked as of
// a fixed day in between, and JWTs don't expire. Only logins of people can expire.
//
// JetStream stores its data under the names of the accounts, the cluster's [Identity]. These names
// depend only on the cluster's name, so the data stays when the cookie is replaced. Account keys
// from the cookie sign for the users of these accounts.
//
// A [CurrentAuthority] lets a running process replace its cookie: each new handshake uses the
// current authority.
//
// Whoever has the cookie has all rights in its cluster. The different users prevent mistakes of
// honest programs. They don't stop attackers.
//
// A node logs in with a user token from the cookie ([Authority.UserJWT]). An external NATS knows only
// the public half of the cookie's key.
//
// Each app has its own account ([Identity.AppAccount]). A [Login] is a user of such an account, or
// of the account of a role. A process with the cookie makes it for somebody without the cookie. Its
// keys are random. It reaches nothing outside its account.
//
// Secrets are never printed: a Cookie and an Authority appear as [redacted] in every format, in
// slog and in text encodings.
package cred
