//go:build linux

package install

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// debianServices are the packages that generate something on each machine, or have the settings.
const debianServices = "nginx nginx-common postgresql-15 postgresql-common mariadb-server mariadb-common mysql-common redis-server postfix samba samba-common ssl-cert"

// installAnew gives each machine its own installation of debianServices. The machines have no network, so the host downloads them.
func (c *cluster) installAnew(t *testing.T) {
	const dir = "../../bin/debs"
	rig.Check(t, os.RemoveAll(dir), os.MkdirAll(dir+"/partial", 0o755))
	onHost(t, "sh", "-c", "apt-get install --yes --download-only --reinstall --no-install-recommends -o Debug::NoLocking=1 -o Dir::Cache::archives=$(realpath "+dir+") "+debianServices)
	for _, m := range c.all {
		m.asRoot(t, `printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d; chmod +x /usr/sbin/policy-rc.d
			echo '
				dpkg --purge --force-depends `+debianServices+`
				rm -rf /etc/postgresql /var/lib/postgresql /var/lib/mysql /etc/ssl/*/ssl-cert-snakeoil.*
				dpkg --unpack --force-depends /src/bin/debs/*.deb && dpkg --configure --pending && postconf -e myhostname=$(uname -n).test' >anew
			systemd-run --unit=anew --remain-after-exit --setenv=DEBIAN_FRONTEND=noninteractive sh $PWD/anew`)
	}
	for _, m := range c.all {
		m.within(t, 10*time.Minute, "sudo systemctl show anew --value -p SubState | grep -v running")
		equal(t, "the installation", m.run(t, "sudo systemctl show anew --value -p SubState"), "exited")
	}
}

// within repeats a script until it succeeds.
func (m *machine) within(t *testing.T, limit time.Duration, script string) (out string) {
	t.Helper()
	if !wait.Within(limit, func() bool {
		var err error
		time.Sleep(time.Second)
		out, err = m.try(script)
		return err == nil
	}) {
		t.Fatalf("not within %v: %s$ %s\n%s", limit, m.name, script, out)
	}
	return out
}

const certificate = "/etc/letsencrypt/live/site.pem"

// renew puts a certificate behind a link, as certbot does.
func (c *cluster) renew(t *testing.T, number int, machines ...*machine) {
	pem := c.hub.asRoot(t, fmt.Sprintf(`[ -e %[1]d.key ] || openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=cert%[1]d -keyout %[1]d.key -out %[1]d.crt 2>/dev/null
		cat %[1]d.key %[1]d.crt`, number))
	for _, m := range machines {
		m.asRoot(t, fmt.Sprintf(`mkdir -p /etc/letsencrypt/live /etc/letsencrypt/archive
			echo '%[1]s' >/etc/letsencrypt/archive/%[2]d.pem; ln -sfn ../archive/%[2]d.pem %[3]s`, pem, number, certificate))
	}
}

// TestSettingsOfDebianServices installs six services on each machine separately. One change is forgotten on a standby, and only that fails the check.
func TestSettingsOfDebianServices(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	others := []string{"postgresql@15-main", "mariadb", "redis-server", "postfix@-", "smbd"}
	// No state moves here, because only the settings matter.
	const state = "[/var/lib/postgresql, /var/lib/mysql, /var/lib/redis, /var/spool/postfix, /var/lib/samba]"
	apps := []string{"{unit: nginx.service}"}
	for i, unit := range others {
		apps = append(apps, fmt.Sprintf("app%d: {unit: %s.service, disposable: %s, nodes: all, nats: false}", i, unit, state))
	}
	c := bootCluster(t, "nginx")
	c.installAnew(t)
	c.renew(t, 1, c.all...)
	c.start(t, strings.Join(apps, "\n  "), "echo 'server { listen 443 ssl; ssl_certificate "+certificate+"; ssl_certificate_key "+certificate+"; }' >/etc/nginx/conf.d/tls.conf")
	c.settle(t)
	for i := range others {
		c.b.run(t, fmt.Sprintf("sudo regent start app%d", i))
	}
	c.a.awaits(t, checkSays, "all is well")
	c.a.awaits(t, "sudo regent why app3", "the file /etc/postfix/main.cf")
	t.Log(c.a.run(t, "sudo regent status"))

	// The services start elsewhere, the packages are configured again, and a file with the host name changes on all machines.
	for i := range others {
		c.b.despite(t, electing, fmt.Sprintf("sudo regent takeover app%d --to regent@b", i))
	}
	for _, m := range c.all {
		m.asRoot(t, "DEBIAN_FRONTEND=noninteractive dpkg-reconfigure postfix samba-common; postconf -e message_size_limit=20000000")
	}

	c.renew(t, 2, c.a, c.c)
	const differs = "the file " + certificate + " on regent@b differs"
	contains(t, c.c.run(t, "sudo regent drain regent@a --dry-run; sudo regent rehearse web --dry-run"), differs)
	contains(t, c.c.run(t, "sudo regent status --check; sudo regent status"), "all is well", fmt.Sprintf("The check fails %.0f minutes after the change", standby.SettingsGrace.Minutes()))
	c.b.asRoot(t, "systemctl restart regent")
	failure := c.c.within(t, standby.SettingsGrace+wait.Patience, "sudo regent status --check 2>&1 | grep -v ^notice: | grep /etc")
	if contains(t, failure, differs); strings.Contains(failure, "\n") {
		t.Errorf("there are false alarms:\n%s", failure)
	}
	contains(t, c.c.despite(t, electing, "sudo regent takeover web --to regent@b"), differs)
	c.c.fails(t, "sudo regent status --check", certificate+" on regent@a differs")
	contains(t, c.c.despite(t, electing, "sudo regent reset web --accept-settings"), "accepted as deliberate")
	c.c.awaits(t, checkSays, "all is well")
}

// TestOnlyTheFlagAcceptsSettings resets an app as after a crash, which must not hide a forgotten change.
func TestOnlyTheFlagAcceptsSettings(t *testing.T) {
	t.Parallel()
	c := bootCluster(t, "nginx")
	c.start(t, "{unit: nginx.service}", "echo \"# $(uname -n)\" >/etc/nginx/conf.d/own.conf")
	c.settle(t)
	const differs = "the file /etc/nginx/conf.d/own.conf on regent@b differs"
	c.a.awaits(t, "sudo regent status", differs)
	c.a.despite(t, electing, "sudo regent reset web")
	contains(t, c.a.run(t, "sudo regent status"), differs)
	contains(t, c.a.despite(t, electing, "sudo regent reset web --accept-settings"), "accepted as deliberate: "+differs)
	c.a.awaits(t, "sudo regent status | grep -q own.conf || echo gone", "gone")
}
