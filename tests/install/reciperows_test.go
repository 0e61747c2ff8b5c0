//go:build linux

package install

import (
	"testing"
	"time"
)

func init() {
	const mariadb = "mariadb --skip-ssl --connect-timeout=3 -N -h 10.0.0.9 -u shop -psecret shop -e "
	addRecipe("MariaDB", recipeRow{
		packages: "mariadb-server mariadb-common", units: "mariadb", program: "mariadbd",
		install: "find /var/lib/mysql -mindepth 1 ! -name 'debian-*.flag' -delete; mariadb-install-db --user=mysql --skip-test-db",
		before: `mariadb -e "create database shop; create user 'shop'@'10.0.0.%' identified by 'secret'; grant all on shop.* to 'shop'@'10.0.0.%';
			create table shop.records (n int primary key); insert into shop.records values (0)"`,
		write: mariadb + `"insert into records values ($N)"`,
		read:  mariadb + "'select n from records'",

		recovery: &slowRecovery{unit: "mariadb", file: "ib_logfile0", takes: 50 * time.Second},
	})
}

func init() {
	like := func(name string) recipeRow {
		client := "REDISCLI_AUTH=PASSWORD timeout 5 " + name + "-cli -e -h 10.0.0.9 "
		return recipeRow{
			packages: name + "-server " + name + "-tools", units: name + "-server", program: name + "-server",
			before:   name + "-cli -e sadd records 0",
			write:    client + "sadd records $N",
			read:     client + "smembers records",
			recovery: &slowRecovery{unit: name + "-server", file: ".incr.aof", takes: 50 * time.Second},
		}
	}
	addRecipe("Redis", like("redis"))

	valkey := like("valkey")
	valkey.heading, valkey.sentence = "Redis", "For Valkey"
	valkey.prepare = func(t *testing.T, _ *cluster) {
		if isDebian12() {
			t.Skip("SKIPPED: Debian 12 has no Valkey")
		}
	}
	addRecipe("Valkey", valkey)
}

// MQTT does not tell the end of the retained messages. So the client also subscribes to "end", whose message comes last.
func init() {
	const broker = " -h 10.0.0.9 -u NAME -P PASSWORD -q 1 "
	addRecipe("Mosquitto", recipeRow{
		packages: "mosquitto", units: "mosquitto", program: "mosquitto",
		before: "mosquitto_pub -q 1 -r -t records/0 -m 0; mosquitto_pub -q 1 -r -t end -m end",
		write:  "timeout 5 mosquitto_pub" + broker + "-r -t records/$N -m $N",
		read:   "mosquitto_sub -h 10.0.0.9 -u NAME -P PASSWORD -t 'records/#' -t end -W 3 >got || true; grep -qx end got; cat got",
		onLoss: func(t *testing.T, c *cluster) {
			for _, m := range []*machine{c.b, c.c} {
				m.fails(t, "cat /etc/mosquitto/regent.passwd", "Permission denied")
			}
		},
	})
}

// The index is a setting that must move with the entries.
func init() {
	const (
		admin = " -x -o nettimeout=3 -D cn=admin,dc=nodomain -w secret -H ldap://"
		add   = `printf 'dn: ou=%s,dc=nodomain\nobjectClass: organizationalUnit\ndescription: record\n' $N | ldapadd` + admin
	)
	addRecipe("slapd", recipeRow{
		packages: "slapd", units: "slapd", program: "slapd",
		prepare: func(t *testing.T, c *cluster) { c.addSysVUnit(t, "slapd.service") },
		install: `ln -s /lib/systemd/system/slapd.service /etc/systemd/system/multi-user.target.wants
			rm -r /etc/ldap/slapd.d /var/lib/ldap/*; dpkg-reconfigure -f noninteractive slapd`,
		before: `printf '%s\n' 'dn: olcDatabase={1}mdb,cn=config' 'changetype: modify' 'replace: olcRootPW' 'olcRootPW: secret' - \
				'add: olcDbIndex' 'olcDbIndex: description eq' | ldapmodify -Y EXTERNAL -H ldapi:///
			N=0; ` + add + "127.0.0.1",
		write: add + "10.0.0.9",
		read:  "ldapsearch" + admin + "10.0.0.9 -LLL -b dc=nodomain description=record ou",
	})
}

// A record is a lease, whose host name DNS must know. The leases are from a second subnet, which has room for all.
func init() {
	addRecipe("dnsmasq", recipeRow{
		packages: "dnsmasq dnsmasq-base", units: "dnsmasq", program: "dnsmasq",
		before: `systemctl stop dnsmasq
			printf '%s\n' shared-network=eth0,10.1.0.0 dhcp-range=10.1.0.1,10.1.255.254,255.255.0.0,12h dhcp-lease-max=60000 no-ping \
				domain=lan local=/lan/ >>/etc/dnsmasq.conf
			echo "$(date -d '12 hours' +%s) 02:00:00:00:01:00 10.1.0.1 host-0 *" >/var/lib/misc/dnsmasq.leases
			systemctl start dnsmasq`,
		write: `echo host-$N.lan >>names; rm -f dns
			printf '#!/bin/sh\n[ $1 != bound ] || echo $dns >dns\n' >bound; chmod +x bound
			busybox udhcpc -i br0 -fnqBC -t 2 -T 1 -s ./bound -x 61:$(printf %08x $N) -x hostname:host-$N
			grep -x 10.0.0.9 dns`,
		read: `dig @10.0.0.9 +noall +answer host-0.lan $(cat names) >got; sed -n 's/^host-\([0-9]*\).*/\1/p' got`,
	})
}

// sqliteShop is the program of the Compose project. Its image only leads to the machine's own Python.
const sqliteShop = `import http.server, signal, socketserver, sqlite3, sys
signal.signal(signal.SIGTERM, lambda *_: sys.exit())
db = sqlite3.connect("/db/shop.db", isolation_level=None)
db.executescript("pragma journal_mode = wal; create table if not exists records (n integer primary key)")
class Shop(http.server.BaseHTTPRequestHandler):
    timeout = 2
    def answer(self, rows):
        text = " ".join(str(row[0]) for row in rows).encode()
        self.send_response(200)
        self.send_header("Content-Length", len(text))
        self.end_headers()
        self.wfile.write(text)
    def do_GET(self):
        self.answer(db.execute("select n from records"))
    def do_POST(self):
        self.answer(db.execute("insert into records values (?)", [int(self.path[1:])]))
socketserver.TCPServer(("", 8080), Shop).serve_forever()`

func init() {
	const project = `services:
  shop:
    image: python
    restart: always
    cap_drop: [ALL]
    command: [/shop, /shop.py]
    ports: ["8080:8080"]
    volumes: ["/usr:/usr:ro", "./shop.py:/shop.py:ro", "db:/db"]
volumes: {db: }`
	const image = "mkdir python; ln -s usr/lib usr/lib64 python; ln -s usr/bin/python3 python/shop; tar -C python --mtime=@0 --sort=name -c . | docker import - python"
	addRecipe("Compose with SQLite", recipeRow{
		packages: "docker.io", units: "docker", program: "shop",
		prepare: func(t *testing.T, c *cluster) {
			for _, m := range c.all {
				m.patiently(t, withDocker(t, "")+image)
			}
			c.a.run(t, "sudo install -D -m 644 /dev/stdin /srv/shop/compose.yaml", project)
			c.a.run(t, "sudo tee /srv/shop/shop.py", sqliteShop)
		},
		before: "cd /srv/shop; docker compose up -d; curl -fsS --retry 60 --retry-delay 1 --retry-all-errors -X POST http://127.0.0.1:8080/0",
		write:  "curl -fsS -m 5 -X POST http://10.0.0.9:8080/$N",
		read:   "curl -fsS -m 5 http://10.0.0.9:8080/",
	})
}
