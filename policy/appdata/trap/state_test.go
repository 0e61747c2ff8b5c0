package trap

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/config"
)

var started = time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC)

func TestAFileThatIsOpenForWritingIsState(t *testing.T) {
	for file, want := range map[string]string{
		"/var/lib/prometheus/metrics2/wal/00000003":               "/var/lib/prometheus",
		"/var/spool/postfix/active/A1B2":                          "/var/spool/postfix",
		"/srv/shop/shop.db":                                       "/srv/shop",
		"/srv/shop/shop.db-wal":                                   "/srv/shop",
		"/srv/shop/catalog":                                       "/srv/shop",
		"/srv/blog/layout":                                        "/srv/blog",
		"/srv/level/000003.log":                                   "/srv/level",
		"/data/logs/orders-0/00000000000000000000.log":            "/data/logs/orders-0",
		"/var/lib/containers/storage/volumes/web/_data/a/shop.db": "/var/lib/containers/storage/volumes/web/_data",
		"/root/shop.db":                                           "/root/shop.db",

		"/home/alice/shop.db":    "/home/alice/shop.db",
		"/srv/cache-api/shop.db": "/srv/cache-api",
		"/srv/shop/run/shop.db":  "/srv/shop/run",
		"/srv/shop/access.db":    "/srv/shop",

		"/srv/shop/error.txt":                "",
		"/srv/shop/gc.log.0.current":         "",
		"/srv/shop/access-2027-01-05.json":   "",
		"/srv/shop/smtp_cache.db":            "",
		"/var/log/nginx/access.log":          "",
		"/srv/site/logs/today":               "",
		"/srv/site/access_log":               "",
		"/srv/shop/shop.log.1":               "",
		"/srv/shop/shop.log.2027-01-05":      "",
		"/srv/shop/20270105.log":             "",
		"/srv/shop/nohup.out":                "",
		"/srv/shop/shop.pid":                 "",
		"/srv/shop/LOCK":                     "",
		"/srv/shop/.cache/thumbs.db":         "",
		"/srv/shop/proxy_cache/a/1f":         "",
		"/var/cache/squid/swap.state":        "",
		"/var/lib/nginx/body/0000000001":     "",
		"/var/lib/containers/storage/db.sql": "",
		"/run/shop/state":                    "",
		"/tmp/shop.db":                       "",
		"/var/tmp/shop.db":                   "",
	} {
		if got := strings.Join(Sight{Open: []File{{Path: file}}}.State(), " "); got != want {
			t.Errorf("%s: got %q, want %q", file, got, want)
		}
	}
}

// A file is a day older than the start. With ~ it is an hour older, and with + it has changed an hour after the start.
func TestInstalledFilesAreNoState(t *testing.T) {
	for name, c := range map[string]struct {
		dir   string
		claim Claim
		files string
		want  string
	}{
		"a user's files":            {"/var/lib/shop", Owned, "orders/1", "/var/lib/shop"},
		"a Maildir":                 {"/home/shop", Owned, ".profile Maildir/cur/17.a:2,S", "/home/shop/Maildir"},
		"certificates in a home":    {"/var/lib/caddy", Owned, ".local/share/caddy/a.json", "/var/lib/caddy"},
		"an empty home":             {"/home/shop", Owned, ".profile .bashrc+", ""},
		"an installed program":      {"/opt/shop", Owned, "shop.py logo.png VERSION shop.conf+", ""},
		"uploads beside a program":  {"/opt/shop", Owned, "shop.py logo.png uploads/1.png~", "/opt/shop/uploads"},
		"only settings":             {"/srv/shop", Owned, "config.json shop.yaml+", ""},
		"only scratch":              {"/var/lib/shop", Owned, "shop.log+ shop.pid+ cache/1+", ""},
		"files that it only reads":  {"/srv/www", Used, "photo.jpg list.csv~", ""},
		"a file that it writes":     {"/srv/shop", Used, "shop.sh count+", "/srv/shop"},
		"a closed database":         {"/srv/shop", Used, "shop.sh db/shop.sqlite", "/srv/shop/db"},
		"new assets":                {"/srv/shop", Used, "shop.py static/logo.png+ requirements.txt+", ""},
		"uploads among the assets":  {"/srv/shop", Used, "shop.py public/uploads/1.png+", "/srv/shop/public"},
		"state in YAML":             {"/var/lib/shop", Owned, "orders.yaml+", "/var/lib/shop"},
		"hidden state":              {"/var/lib/shop", Owned, ".state.json+", "/var/lib/shop"},
		"state beside a page":       {"/var/lib/shop", Owned, "index.html+ orders.json+", "/var/lib/shop"},
		"a deployment":              {"/srv/shop", Used, "shop.py+ logo.png+", ""},
		"a database in a deploy":    {"/srv/shop", Used, "shop.py+ shop.db+", "/srv/shop"},
		"what the unit declares":    {"/var/lib/shop", Declared, "keys/id.key", "/var/lib/shop"},
		"only its lock":             {"/var/lib/shop", Declared, "shop.lock", ""},
		"beside the named data":     {"/var/lib/git", Owned, "data/repos/1", "/var/lib/git/data/repos"},
		"right above the named one": {"/var/lib/git", Owned, "git.db", "/var/lib/git"},
	} {
		tree := Tree{Dir: c.dir, Claim: c.claim}
		for file := range strings.FieldsSeq(c.files) {
			age := map[byte]time.Duration{'+': 25 * time.Hour, '~': 23 * time.Hour}[file[len(file)-1]] - 24*time.Hour
			tree.Files = append(tree.Files, File{Path: c.dir + "/" + strings.TrimRight(file, "+~"), Mode: 0o644, Changed: started.Add(age)})
		}
		sight := Sight{Trees: []Tree{tree}, Since: started, Named: []string{"/var/lib/git/data/lfs"}}
		if got := strings.Join(sight.State(), " "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestTheAdviceHasTheWholeLine(t *testing.T) {
	keys := Keys{Data: []config.Storage{"/etc/shop", "/srv/shop/uploads"}, Copies: true}
	if got := keys.advise([]Place{{Path: "/srv/shop"}}); !strings.Contains(got, "Give the app: data: [/etc/shop, /srv/shop]. ") {
		t.Errorf("got %q", got)
	}
	if got := (Keys{}).advise([]Place{{Path: "/srv/my shop"}}); !strings.Contains(got, `data: ["/srv/my shop"] and copy_every: 10s`) {
		t.Errorf("got %q", got)
	}
	if got := (Keys{}).advise([]Place{{"/root/shop.db", true}}); !strings.Contains(got, "Move /root/shop.db into a directory") {
		t.Errorf("got %q", got)
	}
}

func TestTheSettingsSayWhereTheMailIs(t *testing.T) {
	for settings, want := range map[string]string{
		"mail_location = maildir:~/Maildir":                                                                   "/home/*/Maildir /root/Maildir",
		"mail_location = mbox:~/mail:INBOX=/var/mail/%u":                                                      "/home/*/mail /var/mail /root/mail",
		"mail_location = maildir:/srv/mail/%d/%n":                                                             "/srv/mail",
		"mail_location = maildir:/home/%u/Maildir":                                                            "/home/*/Maildir /root/Maildir",
		"mail_home = /srv/vmail/%u\nmail_location = sdbox:~/m":                                                "/srv/vmail",
		"mail_home = /home/%{user | username}\nmail_path = %{home}/mail\nmail_inbox_path = /var/mail/%{user}": "/home/*/mail /var/mail /root/mail",
	} {
		if _, got := Find("dovecot.service").State(Lines(settings)); strings.Join(got, " ") != want {
			t.Errorf("%q: got %q", settings, got)
		}
	}
	dir, more := Find("postfix@-.service").State(Lines("home_mailbox = Maildir/"))
	if dir != "/var/spool/postfix" || !slices.Equal(more, []string{"/home/*/Maildir", "/root/Maildir"}) {
		t.Errorf("Postfix has its state in %s and %q", dir, more)
	}
}

func TestMnesiaIsBoundToTheNodeInItsSchema(t *testing.T) {
	for _, c := range []struct {
		schema, settings string
		isBound          bool
	}{
		{"l\x00\x00\x00\x01d\x00\x07store@ajh\x02", "", true},
		{"w\x07store@aj", "escript -sname store", true},
		{"w\x07store@aj", "erl -sname store@a", false},
		{"w\x0fon_node_store@ajw\x07store@aj", "NODENAME=store@a", false},
		{"w\x0fon_node_store@ajw\x07store@aj", "", true},
		{"w\x08store@ajj", "", false},
		{"w\x0fstore@localhostj", "", false},
		{"w\x0dnonode@nohostj", "", false},
	} {
		f := Judge(App{Host: "a", Settings: Lines(c.settings), Mnesia: map[string][]byte{"/srv/store": []byte(c.schema)}})
		if strings.Contains(f.Remark(), "store@a,") != c.isBound || slices.Contains(f.Stranded, "/srv/store") != c.isBound {
			t.Errorf("%q with %q: got %q", c.schema, c.settings, f)
		}
	}
}

// BenchmarkStateOfALargeTree has uploads, and a deployment of as many programs.
func BenchmarkStateOfALargeTree(b *testing.B) {
	since := time.Unix(1e9, 0)
	tree := Tree{Dir: "/srv/shop"}
	for i := range 50_000 {
		tree.Files = append(tree.Files, File{Path: fmt.Sprintf("/srv/shop/uploads/%02x/%d.pdf", i%256, i), Mode: 0o600, Changed: since.Add(time.Hour)})
	}
	for i := range 50_000 {
		tree.Files = append(tree.Files, File{Path: fmt.Sprint("/srv/shop/src/", i, ".php"), Mode: 0o600, Changed: since.Add(time.Second)})
	}
	for b.Loop() {
		if state := (Sight{Trees: []Tree{tree}, Since: since}).State(); !slices.Equal(state, []string{"/srv/shop/uploads"}) {
			b.Fatal(state)
		}
	}
}
