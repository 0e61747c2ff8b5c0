//go:build linux

package external

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/wait"
)

// The certificates of node2 and of the server end soon, and node1 answers.
func TestEndingCertificatesAreTroublesUntilReplaced(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	w := newWorld(t, "", "node1", "node2")
	ending, lasting := tlsFilesFor(t, t.TempDir(), 13*24*time.Hour), tlsFilesFor(t, t.TempDir(), 15*24*time.Hour)
	ofServer, of1, of2 := newTLSFiles(t, t.TempDir()), newTLSFiles(t, t.TempDir()), newTLSFiles(t, t.TempDir())
	ending.copyTo(t, ofServer, ending.ca, lasting.ca)
	lasting.copyTo(t, of1, ending.ca, lasting.ca)
	ending.copyTo(t, of2, ending.ca, lasting.ca)
	s := rig.StartServer(t, rig.JetStream+fmt.Sprintf("tls { cert_file: %q, key_file: %q, ca_file: %q, verify: true }\n", ofServer.cert, ofServer.key, ofServer.ca))
	w.node("node1", "--tlsca", of1.ca, "--tlscert", of1.cert, "--tlskey", of1.key, "--server", s.URL(""))
	w.node("node2", "--tlsca", of2.ca, "--tlscert", of2.cert, "--tlskey", of2.key, "--server", s.URL(""),
		"--http", "127.0.0.1:0", "--http-cert", of2.cert, "--http-key", of2.key)
	nc := natstest.Connect(t, s.URL(""), nats.RootCAs(of1.ca), nats.ClientCert(of1.cert, of1.key))
	says := func(words ...string) {
		t.Helper()
		wait.For(t, fmt.Sprintf("the troubles are about %q", words), func() bool {
			d, err := w.ask(nc, "node1")
			text := strings.Join(explain.Troubles(&d).Of(trouble.CertificateExpires, trouble.ServerCertificate).Sentences(), "\n")
			for _, word := range words {
				if !strings.Contains(text, word) {
					return false
				}
			}
			return err == nil && strings.Count(text, " expires on ") == len(words)
		})
	}
	says("node2@lxw: the client certificate", "the page's certificate", "node1@lxw, node2@lxw: the certificate of NATS server alone")
	lasting.copyTo(t, of2, ending.ca, lasting.ca)
	says("the certificate of NATS server alone")
	lasting.copyTo(t, ofServer, ending.ca, lasting.ca)
	s.Reload("verify: true", "verify: true")
	says()
}
