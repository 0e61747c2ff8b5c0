//go:build linux

package install

import (
	"regexp"
	"testing"
)

// A record is a name in two zones. One is in the settings, and the other is from "rndc addzone".
func init() {
	const update = `for zone in example.org example.net; do
		printf 'server %s\nzone %s\nupdate add r%s.%s 60 TXT %s\nsend\n' ${SERVER:-10.0.0.9} $zone $N $zone $N | nsupdate -t 4
	done`
	addRecipe("BIND", recipeRow{
		packages: "bind9", units: "named", program: "named",
		install: "rndc-confgen -a; chown bind:bind /etc/bind/rndc.key; chmod 640 /etc/bind/rndc.key",
		before: `printf '$TTL 60\n@ SOA ns admin 1 86400 86400 864000 60\n@ NS ns\nns A 10.0.0.9\n' >zone
			install -o bind -m 644 zone /var/lib/bind/example.org; install -o bind -m 644 zone /var/cache/bind/example.net
			open='type primary; allow-update { any; }; allow-transfer { any; }; also-notify { 10.0.0.99; };'
			echo "zone example.org { $open file \"/var/lib/bind/example.org\"; };" >>/etc/bind/named.conf.local
			sed -i '/^options/a allow-new-zones yes;' /etc/bind/named.conf.options; systemctl restart named
			rndc addzone example.net "{ $open file \"example.net\"; };"
			SERVER=127.0.0.1 N=0; ` + update,
		write: update,
		read:  `dig @10.0.0.9 example.org AXFR example.net AXFR >zones; grep -w TXT zones | cut -d '"' -f 2 | sort | uniq -d`,
		life:  "named-checkconf -z",
		onStart: func(t *testing.T, r *recipeTrial) {
			r.hub.asRoot(t, asDebian+`echo 'zone example.org { type secondary; file "example.org"; primaries { 10.0.0.9; }; };' >>/etc/bind/named.conf.local
				systemctl start named`)
			r.hub.awaits(t, "dig @127.0.0.1 +short r0.example.org TXT", `"0"`)
			reachesSecondary(t, r.cluster, "first")
		},
		onLoss: func(t *testing.T, c *cluster) {
			c.hub.run(t, regexp.MustCompile("sudo rndc retransfer [^`]*").FindString(read(t, "docs/recipes.md")))
			reachesSecondary(t, c, "second")
		},
	})
}

// reachesSecondary adds a name. The secondary on the hub asks only once a day, so it needs a notice.
func reachesSecondary(t *testing.T, c *cluster, name string) {
	c.hub.asRoot(t, `printf 'server 10.0.0.9\nupdate add `+name+`.example.org 60 A 10.1.0.1\nsend\n' | nsupdate`)
	c.hub.awaits(t, "dig @127.0.0.1 +short "+name+".example.org", "10.1.0.1")
}
