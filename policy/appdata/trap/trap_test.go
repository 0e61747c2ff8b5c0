package trap

import (
	"strings"
	"testing"
)

func TestATrapIsNamedUntilItIsCured(t *testing.T) {
	for _, c := range []struct{ unit, settings, data, want string }{
		{"rabbitmq-server.service", "#NODENAME=rabbit@localhost", "", "NODENAME"},
		{"rabbitmq-server.service", "NODENAME=bunny", "", "NODENAME"},
		{"rabbitmq-server.service", "NODENAME=rabbit@$HOSTNAME", "", "NODENAME"},
		{"rabbitmq-server.service", "NODENAME=rabbit@localhost", "", ""},
		{"rabbitmq-server.service", "RABBITMQ_NODENAME=rabbit@localhost", "", ""},
		{"redis.service", "appendonly no", "", "config set appendonly yes"},
		{"redis-server@x.service", "appendonly yes\nappendonly no", "", "config set appendonly yes"},
		{"redis-server.service", "appendonly no\nappendonly yes # why", "", ""},
		{"redis-server.service", "appendonly no\nredis-server --appendonly yes", "", ""},
		{"redis-server.service", `save ""`, "", ""},
		{"mosquitto.service", "persistence true", "", "autosave_interval"},
		{"mosquitto.service", "persistence true\nautosave_interval 0", "", "autosave_interval"},
		{"mosquitto.service", "persistence true\nautosave_interval 1800", "", "autosave_interval"},
		{"mosquitto.service", "persistence true\nautosave_interval 5", "", ""},
		{"mosquitto.service", "persistence false", "", ""},
		{"postfix@-.service", "", "/var/spool/postfix", "cron"},
		{"postfix@-.service", "", "/var/mail", ""},
		{"dovecot.service", "mail_location = mbox:~/mail:INBOX=/var/mail/%u", "/var/mail", "mail_location"},
		{"dovecot.service", "mail_location = mbox:/srv/mail/%u:INBOX=/var/mail/%u", "/var/mail", ""},
		{"bind9.service", "", "/var/lib/bind", "/var/cache/bind"},
		{"named.service", "", "/var/cache/bind", ""},
		{"slapd.service", "olcDbDirectory: /var/lib/ldap", "/var/lib/ldap", "slapd.d"},
		{"slapd.service", "olcDbDirectory: /var/lib/ldap", "/etc/ldap", ""},
		{"smbd.service", "netbios name = a", "/srv/share", "/var/lib/samba"},
		{"smbd.service", "; netbios name = a", "/var/lib/samba", "netbios name"},
		{"smbd.service", "   netbios name = a", "/var/lib/samba", ""},
		{"dovecot.service", "mail_location = maildir:~/Maildir", "/var/mail", "mail_location"},
		{"redis-exporter.service", "", "", ""},
		{"valkey.service", "appendonly no", "", "valkey-cli config set"},
		{"smb.service", "", "/var/lib/samba", "netbios name"},
		{"named.service", `directory "/var/named";`, "/var/named", ""},
		{"named.service", `directory "/var/named";`, "/var/cache/bind", "DNSSEC"},
		{"slapd.service", "olcDbDirectory: /var/lib/ldap", "/etc/openldap", ""},
	} {
		inData := func(file string) bool { return c.data != "" && strings.HasPrefix(file, c.data) }
		f := Judge(App{Service: Find(c.unit), Settings: Lines(c.settings), Host: "a", Moves: inData, Copies: inData})
		got := strings.Join(f.Notes, "\n")
		if len(f.Empty) > 0 || len(f.Notes) > 1 || !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: got %v", c, f)
		}
	}
}

func TestAQuadletMustRemoveItsOldContainer(t *testing.T) {
	const run = "/usr/bin/podman run --name systemd-web --replace --rm --cgroups=split -d localhost/web"
	for _, c := range []struct {
		command, before string
		isOpen          bool
	}{
		{run, "", true},
		{run, "/bin/rm -f /run/web.cid", true},
		{run, "/usr/bin/podman pull localhost/web", true},
		{run, "/usr/bin/podman rm --force --ignore systemd-web", false},
		{run, "podman container rm -fi systemd-web", false},
		{"/usr/bin/podman volume create web", "", false},
		{"podman run --rm --cgroups=split localhost/web", "", false},
		{"/usr/sbin/nginx", "", false},
	} {
		a := App{Service: Find("web.service"), Host: "a"}
		a.Commands, a.Before = [][]string{strings.Fields(c.command)}, [][]string{strings.Fields(c.before)}
		f := Judge(a)
		if len(f.Empty) > 0 || strings.Contains(strings.Join(f.Notes, "\n"), "ExecStartPre=") != c.isOpen {
			t.Errorf("%+v: got %v", c, f)
		}
	}
}

func TestOnlyTheNameOfANodeIsSureToBeOfItsHost(t *testing.T) {
	const empty, note = "empty", "note"
	for _, c := range []struct{ host, dir, settings, want string }{
		{"a", "rabbit@a", "", empty},
		{"a.example.com", "rabbit@a", "", empty},
		{"db", "Mnesia.ejabberd@db.example.com", "", empty},
		{"a", "rabbit@3f2a1b9c0d4e", "", empty},
		{"a", "rabbit@a", "app -sname rabbit@$(hostname)", empty},
		{"a", "rabbit@a", "hostname: ${HOSTNAME}", empty},
		{"a", "rabbit@a", "hostname: amqp", empty},
		{"a", "rabbit@a", "app -sname rabbit@a", ""},
		{"db", "rabbit@db", `    hostname: "db"`, ""},
		{"a", "rabbit@localhost", "", ""},
		{"a", "rabbit@b", "", ""},
		{"a", "a", "", ""},
		{"db", "db", "", ""},
		{"web", "web-cache", "", ""},
		{"web1", "web10", "", ""},
		{"web1", "web1", "", note},
		{"web1.example.com", "state-web1", "", note},
	} {
		a := App{Host: c.host, Settings: Lines(c.settings)}
		if MayNameHost(c.dir, c.host) {
			a.Dirs = []string{"/data/" + c.dir}
		}
		f, got := Judge(a), ""
		if strings.Contains(f.Remark().Sentence(), c.dir) {
			got = empty
		} else if len(f.Notes) > 0 {
			got = note
		}
		if got != c.want {
			t.Errorf("%+v: got %v", c, f)
		}
	}
}

func TestRabbitMQGetsOneLine(t *testing.T) {
	f := Judge(App{Service: Find("rabbitmq-server.service"), Host: "a", Dirs: []string{"/var/lib/rabbitmq/mnesia/rabbit@a"}})
	if len(f.Empty) != 1 || len(f.Notes) > 0 || !strings.Contains(f.Remark().Sentence(), "NODENAME") {
		t.Errorf("got %v", f)
	}
}

func TestTheSettingsSayWhereTheStateIs(t *testing.T) {
	for _, c := range []struct{ unit, settings, want string }{
		{"redis.service", "", "/var/lib/redis"},
		{"redis.service", "dir \"/srv/redis/\"\nappenddirname x", "/srv/redis"},
		{"redis.service", "dir ./", ""},
		{"redis.service", `save ""`, ""},
		{"redis.service", "save \"\"\nappendonly yes", "/var/lib/redis"},
		{"mosquitto.service", "", ""},
		{"mariadb.service", "datadir    = /srv/db", "/srv/db"},
		{"postgresql@15-main.service", "data_directory = '/srv/pg'\t\t# another directory", "/srv/pg"},
		{"postgresql-16.service", "PGDATA=/var/lib/pgsql/16/data/", "/var/lib/pgsql/16/data"},
		{"valkey-server.service", "", "/var/lib/valkey"},
		{"redis-6380.service", "", ""},
		{"nginx.service", "dir /srv", ""},
	} {
		if got, _ := Find(c.unit).State(Lines(c.settings)); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
	if got := Find("postgresql@15-main.service").SettingsFile(nil); got != "/etc/postgresql/15/main/postgresql.conf" {
		t.Errorf("PostgreSQL has its settings in %s", got)
	}
}

func TestAServiceIsKnownByItsProgram(t *testing.T) {
	for _, c := range []struct{ command, settings, note string }{
		{"/usr/sbin/smbd --foreground", "/etc/samba/smb.conf", "netbios name"},
		{"/opt/bin/valkey-server /opt/cache.conf", "/opt/cache.conf", "saves rarely"},
		{"redis-server --port 7000", "", "saves rarely"},
		{"/usr/bin/shop --cache redis-server", "", ""},
	} {
		args := strings.Fields(c.command)
		s := Identify([]string{"own.service"}, [][]string{args})
		notes := strings.Join(Judge(App{Service: s, Host: "a", Moves: func(string) bool { return true }}).Notes, "\n")
		dir, patterns := s.State(nil)
		if s.SettingsFile(args) != c.settings || !strings.Contains(notes, c.note) || c.note == "" && notes != "" || dir != "" || len(patterns) > 0 {
			t.Errorf("%+v: got %q, %q, and the state %q %q", c, s.SettingsFile(args), notes, dir, patterns)
		}
	}
}
