package trap

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
)

var started = time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC)

// describe returns the places. A proven one ends with !.
func describe(s *Sight) string {
	var all []string
	for _, p := range s.Places() {
		if p.IsProven {
			p.Path += "!"
		}
		all = append(all, p.Path)
	}
	return strings.Join(all, " ")
}

func TestAFileThatIsOpenForWritingIsAProof(t *testing.T) {
	for file, want := range map[string]string{
		"/var/lib/prometheus/metrics2/wal/00000003":               "/var/lib/prometheus!",
		"/var/spool/postfix/active/A1B2":                          "/var/spool/postfix!",
		"/srv/shop/shop.db-wal":                                   "/srv/shop!",
		"/srv/shop/catalog":                                       "/srv/shop!",
		"/srv/level/000003.log":                                   "/srv/level!",
		"/data/logs/orders-0/00000000000000000000.log":            "/data/logs/orders-0!",
		"/var/lib/containers/storage/volumes/web/_data/a/shop.db": "/var/lib/containers/storage/volumes/web/_data!",
		"/root/shop.db":                                           "/root/shop.db!",
		"/home/alice/shop.db":                                     "/home/alice/shop.db!",
		"/srv/cache-api/shop.db":                                  "/srv/cache-api!",
		"/srv/shop/run/shop.db":                                   "/srv/shop/run!",
		"/srv/shop/access.db":                                     "/srv/shop!",

		"/srv/shop/error.txt":           "/srv/shop",
		"/srv/shop/smtp_cache.db":       "/srv/shop",
		"/srv/site/logs/today":          "/srv/site/logs",
		"/srv/shop/shop.log.2027-01-05": "/srv/shop",
		"/srv/shop/shop.pid":            "/srv/shop",
		"/srv/shop/LOCK":                "/srv/shop",
	} {
		var s Sight
		s.AddOpen(nil, File{Path: file})
		if got := describe(&s); got != want {
			t.Errorf("%s: got %q, want %q", file, got, want)
		}
	}
}

func TestOnlyTheStandardPlacesNeverCount(t *testing.T) {
	for file, want := range map[string]bool{
		"/var/log/nginx/access.log": true, "/var/cache/squid/swap.state": true, "/var/lib/nginx/body/1": true, "/run/shop/state": true,
		"/tmp/shop.db": true, "/var/tmp/shop.db": true, "/var/lib/containers/storage/db.sql": true,
		"/home/alice/.cache": true, "/home/alice/.bash_history": true, "/var/lib/git/.ssh": true,

		"/": false, "/srv/shop/cache": false, "/srv/shop/orders.log": false, "/srv/shop/backups": false, "/home/alice/.state.json": false,
		"/var/lib/containers/storage/volumes/web": false, "/var/lib/containers/storage/volumes/web/_data/a": false,
	} {
		if NeverCounts(file) != want {
			t.Errorf("%s: want %v", file, want)
		}
	}
}

// A file is a day old. With + it has changed while the app ran, with * it was made then, and with ^ it is another user's.
func TestAPlaceIsAWholeDirectory(t *testing.T) {
	const user = 33
	for name, c := range map[string]struct {
		dir   string
		claim Claim
		files string
		want  string
	}{
		"no name is left out":         {"/srv/shop", Owned, "config.xml", "/srv/shop"},
		"nor is a page":               {"/srv/shop", Owned, "public/start.html", "/srv/shop"},
		"a part of a service's":       {"/var/lib/dokuwiki/data", Owned, "pages/start.txt", "/var/lib/dokuwiki"},
		"a home":                      {"/home/alice", Owned, ".config/syncthing/index.db/1 .config/syncthing/key.pem Sync/a/b .local/state/x/1", "/home/alice/.config/syncthing /home/alice/.local/state/x /home/alice/Sync"},
		"a loose file in a home":      {"/home/deploy", Owned, "notes.tar.gz*", "/home/deploy/notes.tar.gz"},
		"one in the system's":         {"/var/lib/misc", Owned, "leases", "/var/lib/misc/leases"},
		"a key among the system's":    {"/etc/ssl/private", Owned, "shop.key", "/etc/ssl/private/shop.key"},
		"what no copy may replace":    {"/etc/network/shop", Owned, "a", "/etc/network/shop/a"},
		"a single site":               {"/var/www", Owned, "index.php site/1", "/var/www"},
		"files of another user":       {"/srv/shop", Owned, "a^", ""},
		"what the unit declares":      {"/var/lib/shop", Declared, "keys/id.key^", "/var/lib/shop"},
		"files that it only reads":    {"/srv/www", Used, "photo.jpg", ""},
		"a file that it writes":       {"/srv/shop", Used, "shop.sh sub/settings.json+", "/srv/shop"},
		"beside the named data":       {"/var/lib/git", Owned, "data/repos/1", "/var/lib/git/data/repos"},
		"right above the named one":   {"/var/lib/git", Owned, "keys", "/var/lib/git"},
		"beside another app":          {"/srv/sites", Owned, "shop/a/1", "/srv/sites/shop"},
		"right above another app":     {"/srv/sites", Owned, "list", "/srv/sites/list"},
		"a database that rests":       {"/srv/shop", Used, "db/shop.sqlite", "/srv/shop"},
		"a database that has changed": {"/srv/shop", Owned, "a b c d db/shop.sqlite+", "/srv/shop!"},
		"a saved copy of one":         {"/srv/shop", Owned, "before-upgrade.sqlite*", "/srv/shop"},
	} {
		s := Sight{Since: started, Users: []int{user}, Own: []string{"/var/lib/git/data/lfs"}, Other: []string{"/srv/sites/wiki"}}
		for file := range strings.FieldsSeq(c.files) {
			old, now := started.Add(-24*time.Hour), started.Add(time.Hour)
			f := File{Path: c.dir + "/" + strings.TrimRight(file, "+*^"), Owner: user, Changed: old, Born: old}
			switch file[len(file)-1] {
			case '+':
				f.Changed = now
			case '*':
				f.Changed, f.Born = now, now
			case '^':
				f.Owner = 0
			}
			s.Add(Tree{c.dir, c.claim}, f)
		}
		if got := describe(&s); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestTheAdviceHasTheWholeLine(t *testing.T) {
	shop := Place{Path: "/srv/shop", Files: []string{"/srv/shop/a/1", "/srv/shop/b"}, Count: 7, Size: 2e6}
	for want, q := range map[string]Question{
		"/srv/shop (2.0 MB: a/1, b and 5 more)":                              {Places: []Place{shop}},
		"list can be incomplete":                                             {Places: []Place{shop}},
		"Give the app: data: [/etc/shop, /srv/shop]. ":                       {Places: []Place{shop}, Keys: Keys{Data: []config.Storage{"/etc/shop", "/srv/shop/uploads"}, Copies: true}},
		`data: ["/srv/my shop"] and copy_every: 10s`:                         {Places: []Place{{Path: "/srv/my shop"}}},
		"To keep /root/shop.db, move that":                                   {Places: []Place{{Path: "/root/shop.db", IsFile: true}}},
		"disposable: [/srv/shop]. If all may be lost, also write data: none": {Places: []Place{shop}, Keys: Keys{OwesAnswer: true}},
	} {
		if got := q.Text(); !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// The app has run on a, and has then made new files on b.
func TestTheAdviceNeverKeepsTheNewerFiles(t *testing.T) {
	places := []Place{{Path: "/srv/shop"}}
	recorded := policy.Unfiled{{Node: "a", Dir: "/srv/shop"}, {Node: "b", Dir: "/srv/shop"}}
	for name, c := range map[string]struct {
		self              node.Name
		recorded          policy.Unfiled
		hasFiles, isKnown bool
		want              string
		offersData        bool
	}{
		"on b":                    {"b", recorded, true, true, "a has the older files", false},
		"on b, while a is down":   {"b", recorded, false, false, "a has the older files", false},
		"before b has recorded":   {"b", recorded[:1], true, true, "a has the older files", false},
		"a has moved them away":   {"b", recorded, false, true, "Give the app", true},
		"back on a":               {"a", recorded, true, true, "b has newer files", true},
		"the record does not say": {"b", recorded[1:], true, true, "a has files there too", true},
	} {
		has := func(node.Name) (bool, bool) { return c.hasFiles, c.isKnown }
		cure := Question{App: "shop", Places: places, Rivals: RivalsOf(c.self, places, c.recorded, []node.Name{"a", "b"}, has)}.Cure()
		if !strings.HasPrefix(cure, c.want) || strings.Contains(cure, "data: [") != c.offersData {
			t.Errorf("%s: got %q", name, cure)
		}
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
		if strings.Contains(f.Remark().Text, "store@a,") != c.isBound || slices.Contains(f.Stranded, "/srv/store") != c.isBound {
			t.Errorf("%q with %q: got %q", c.schema, c.settings, f.Empty)
		}
	}
}

func TestApplyRefusesAQuestionOnlyForAChangedApp(t *testing.T) {
	for name, c := range map[string]struct {
		places          []Place
		isChanged       bool
		refusals, notes int
	}{
		"no place":                  {nil, true, 0, 0},
		"a question, and a change":  {[]Place{{Path: "/srv/shop"}}, true, 1, 0},
		"a question, and no change": {[]Place{{Path: "/srv/shop"}}, false, 0, 1},
		"a proof, and no change":    {[]Place{{Path: "/srv/shop", IsProven: true}}, false, 1, 0},
	} {
		f := Judge(App{Question: Question{Places: c.places}}).ForApply(c.isChanged)
		if len(f.Empty) != c.refusals || len(f.Notes) != c.notes {
			t.Errorf("%s: got the refusals %q, and the notes %q", name, f.Empty, f.Notes)
		}
	}
}

func TestASearchSaysWhereItHasEndedEarly(t *testing.T) {
	if note := UnreadNote([]string{"/", "/srv/a", "/srv/b"}); !strings.Contains(note, "ended early in /srv/a, /srv/b,") {
		t.Errorf("with trees: %s", note)
	}
	if note := UnreadNote([]string{"/"}); !strings.Contains(note, "goes on searching") {
		t.Errorf("without a tree: %s", note)
	}
}
