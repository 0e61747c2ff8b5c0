//go:build linux

package install

import "testing"

// The client trusts only the authority on the hub, so each record proves the certificate too.
// After certbot's redirect, the health check gets the status 404.
func init() {
	const curl = "curl -fsS -m 5 --cacert /root/authority.pem --resolve www.example.org:443:10.0.0.9 https://www.example.org/"
	addRecipe("nginx", recipeRow{
		packages: "nginx nginx-common certbot python3-certbot-nginx", units: "nginx", program: "nginx",
		prepare: startAuthority,
		before: `install -d -o www-data /var/www/uploads; echo old >/var/www/uploads/0
			echo 'server {
				listen 80 default_server; server_name www.example.org;
				root /var/www/uploads; dav_methods PUT; autoindex on;
			}' >/etc/nginx/sites-available/default
			certbot --nginx --redirect -n --agree-tos --register-unsafely-without-email --server https://10.0.0.99:14000/dir -d www.example.org
			curl -sI 127.0.0.1 | grep 404`,
		write:  "echo new >upload; " + curl + "$N -T upload",
		read:   curl + ` >list; cut -d '"' -f 2 list`,
		onLoss: renewsCertificate,
	})
}

// startAuthority runs pebble, which is Let's Encrypt's server for tests. At first, the domain leads to a.
func startAuthority(t *testing.T, c *cluster) {
	c.hub.asRoot(t, `command -v pebble; cd /root
		echo '10.0.0.1 www.example.org' >>/etc/hosts
		openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=hub -addext subjectAltName=IP:10.0.0.99 -keyout key.pem -out hub.pem
		echo '{"pebble": {"listenAddress": "10.0.0.99:14000", "managementListenAddress": "10.0.0.99:15000",
			"certificate": "/root/hub.pem", "privateKey": "/root/key.pem", "httpPort": 80, "tlsPort": 443}}' >pebble.json
		systemd-run -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 -E PEBBLE_AUTHZREUSE=0 pebble -config /root/pebble.json`)
	c.hub.awaits(t, "sudo curl -fsS --cacert /root/hub.pem https://10.0.0.99:15000/roots/0 -o /root/authority.pem", "")
	for _, m := range c.all {
		m.run(t, "sudo tee -a /etc/ssl/certs/ca-certificates.crt", c.hub.asRoot(t, "cat /root/hub.pem"), "\n")
	}
}

// renewsCertificate lets the job renew the certificate on a standby that has taken over.
func renewsCertificate(t *testing.T, c *cluster) {
	const serial = "openssl s_client -connect 10.0.0.9:443 </dev/null 2>/dev/null | openssl x509 -noout -serial"
	c.hub.asRoot(t, "sed -i 's/10.0.0.1 www/10.0.0.9 www/' /etc/hosts; sleep 5") // pebble keeps that file for so long
	old := c.hub.asRoot(t, serial)
	owner := c.instances()[0]
	owner.asRoot(t, "sed -i '1i renew_before_expiry = 20 years' /etc/letsencrypt/renewal/www.example.org.conf")
	owner.despite(t, electing, "sudo regent trigger renew --wait")
	c.hub.awaits(t, serial+" | grep -v "+old, "serial=")
}
