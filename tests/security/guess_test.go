package security

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"testing"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/tests/kit/embeddedtest"
)

// A server shows its certificate to anybody who connects. An attacker can test
// guessed cookies against that certificate. So nodes must refuse guessable
// cookies, unless configured to accept them.
func TestStrangersGuessNoCookie(t *testing.T) {
	const word = "correct horse battery staple"
	if _, err := cred.NewCookie(word, false); !errors.Is(err, cred.ErrCookieWeak) {
		t.Errorf("a node accepts a cookie that can be guessed: %v", err)
	}
	insecure, err := cred.NewCookie(word, true)
	if err != nil {
		t.Fatal(err)
	}
	signed := func(shown *x509.Certificate, cluster string) bool {
		a, err := cred.Derive(insecure, cluster)
		if err != nil {
			t.Fatal(err)
		}
		block, _ := pem.Decode(a.CA())
		ca, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			t.Fatal(err)
		}
		return shown.CheckSignatureFrom(ca) == nil
	}
	for _, tc := range []struct {
		name   string
		change func(*embedded.Options)
		found  bool
	}{
		{"a random cookie", nil, false},
		{"a cookie of the list", func(o *embedded.Options) {
			if o.Authority, err = cred.Derive(insecure, embeddedtest.ClusterName); err != nil {
				t.Fatal(err)
			}
		}, true},
	} {
		_, route := startVoter(t, tc.change)
		conn, err := tls.Dial("tcp", route, &tls.Config{InsecureSkipVerify: true})
		if err != nil {
			t.Fatal(err)
		}
		shown := conn.ConnectionState().PeerCertificates[0]
		_ = conn.Close()
		if got := signed(shown, embeddedtest.ClusterName); got != tc.found {
			t.Errorf("%s is found: %v", tc.name, got)
		}
		if signed(shown, "another") {
			t.Errorf("%s: what was computed for another cluster helps here", tc.name)
		}
	}
}
