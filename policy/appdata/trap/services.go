package trap

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// Service is a well-known service, with Debian's paths. In a path, %I is the instance of a template, with / for each dash.
type Service struct {
	units    []string // without the instance and the suffix
	settings string   // the pattern of its main file
	more     string   // the pattern of files that it reads before

	dirKey  string                  // the setting that names the directory of its state
	dir     string                  // that directory without the setting
	files   []string                // if it often has no state: patterns of the files that show some
	keeps   func(Settings) bool     // nil: it always keeps its state
	spread  func(Settings) []string // patterns of further files or directories with state
	scratch []string                // what it writes there is made anew on each machine

	traps    []trap
	instance string
}

type trap struct {
	text       string
	isOpen     func(App) bool
	isHostName bool
}

const seeRecipe = ". See docs/recipes.md#"

var services = []Service{
	{
		units: []string{"rabbitmq-server", "rabbitmq"}, settings: "/etc/rabbitmq/rabbitmq-env.conf",
		dirKey: "MNESIA_BASE", dir: "/var/lib/rabbitmq/mnesia",
		traps: []trap{{
			text: "RabbitMQ keeps its data under the name of its host, so it would start empty on another one. " +
				"Fix its present name with NODENAME, because a new name also starts empty" + seeRecipe + "rabbitmq",
			isOpen: func(a App) bool {
				_, host, _ := strings.Cut(a.Settings.value("NODENAME"), "@")
				return host == "" || strings.ContainsAny(host, "$`")
			},
			isHostName: true,
		}},
	},
	{
		units: []string{"redis-server", "redis"}, settings: "/etc/redis/redis.conf",
		dirKey: "dir", dir: "/var/lib/redis", keeps: redisKeeps,
		traps: []trap{{
			text: "Redis saves rarely, so a lost machine can cost an hour of writes. " +
				"Run redis-cli config set appendonly yes, and later config rewrite: an edit of the file alone empties Redis" + seeRecipe + "redis",
			isOpen: func(a App) bool { return redisKeeps(a.Settings) && a.Settings.value("appendonly") != "yes" },
		}},
	},
	{
		units: []string{"mosquitto"}, settings: "/etc/mosquitto/mosquitto.conf",
		dirKey: "persistence_location", dir: "/var/lib/mosquitto", keeps: mosquittoKeeps,
		traps: []trap{{
			text: "Mosquitto saves only each half hour by default, and a lost machine costs all messages since then. " +
				"Set autosave_interval 5 in its settings" + seeRecipe + "mosquitto",
			isOpen: func(a App) bool {
				const oftenEnough = 60 // seconds, or changes
				interval, _ := strconv.Atoi(a.Settings.value("autosave_interval"))
				return mosquittoKeeps(a.Settings) && (interval <= 0 || interval > oftenEnough)
			},
		}},
	},
	{
		units: []string{"postfix"}, settings: "/etc/postfix/main.cf",
		dirKey: "queue_directory", dir: "/var/spool/postfix", spread: postfixMail, scratch: []string{"/var/lib/postfix"},
		traps: []trap{{
			text: "on a standby, the next copy sets local mail aside, such as that of cron, and nobody delivers it. " +
				"Add /maildrop/* to copy_except" + seeRecipe + "postfix-with-dovecot",
			isOpen: func(a App) bool { return a.Copies("/var/spool/postfix/maildrop/mail") },
		}},
	},
	{
		units: []string{"dovecot"}, settings: "/etc/dovecot/dovecot.conf",
		spread: dovecotMail, scratch: []string{"/var/lib/dovecot"},
		traps: []trap{{
			text: "Dovecot keeps the mail folders in the homes of its users, which would stay behind in a move. " +
				"Move them into a directory of the data, and set mail_location" + seeRecipe + "postfix-with-dovecot",
			isOpen: func(a App) bool {
				isInHomes := func(pattern string) bool { return strings.HasPrefix(pattern, homes) }
				return slices.ContainsFunc(dovecotMail(a.Settings), isInHomes) && a.lacks("/home")
			},
		}},
	},
	{units: []string{"dnsmasq"}, settings: "/etc/dnsmasq.d/*", more: "/etc/dnsmasq.conf", spread: dnsmasqLeases},
	{
		units: []string{"named", "bind9"},
		files: []string{"/var/lib/bind/*.jnl", "/var/cache/bind/*.nz[df]"},
		traps: []trap{{
			text: "BIND keeps its DNSSEC keys and the zones of rndc addzone in /var/cache/bind, which would stay behind in a move. " +
				"Add that directory to data" + seeRecipe + "bind",
			isOpen: func(a App) bool { return a.lacks("/var/cache/bind") },
		}},
	},
	{
		units: []string{"slapd"}, settings: "/etc/ldap/slapd.d/cn=config/olcDatabase=*.ldif",
		dirKey: "olcDbDirectory", files: []string{"/var/lib/ldap/data.mdb"},
		traps: []trap{{
			text: "slapd keeps its schema and its list of indexes in /etc/ldap/slapd.d, and searches miss entries if the machines differ there. " +
				"Add that directory to data" + seeRecipe + "slapd",
			isOpen: func(a App) bool { return a.Settings.value("olcDbDirectory") != "" && a.lacks("/etc/ldap/slapd.d") },
		}},
	},
	{
		units: []string{"smbd"}, settings: "/etc/samba/smb.conf", files: []string{"/var/lib/samba/private/*db"},
		traps: []trap{{
			text: "Samba keeps its users in /var/lib/samba, and their SIDs depend on the name of the host. " +
				"Have that directory in data, and set netbios name to the present name" + seeRecipe + "samba",
			isOpen: func(a App) bool { return a.lacks("/var/lib/samba/private") || a.Settings.value("netbios name") == "" },
		}},
	},
	{
		units: []string{"postgresql"}, settings: "/etc/postgresql/%I/postgresql.conf",
		dirKey: "data_directory", files: []string{"/var/lib/pgsql/data/PG_VERSION"},
	},
	{units: []string{"mariadb", "mysql", "mysqld"}, settings: "/etc/mysql/my.cnf", dirKey: "datadir", files: []string{"/var/lib/mysql/ibdata1"}},
}

// trapsOfAnyUnit don't depend on the name of the unit.
var trapsOfAnyUnit = []trap{{
	text: "podman 5 fails its next start on a machine where regent has had to kill the container. " +
		"Add ExecStartPre=-/usr/bin/podman rm --force --ignore NAME to [Service], with the name of the container" + seeRecipe + "podman-quadlet",
	isOpen: func(a App) bool {
		return hasCommand(a.Commands, podmanReplaces) && !hasCommand(a.Before, podmanRemoves)
	},
}}

var (
	// Each Quadlet has --replace. In podman 5, that fails once if the old container was killed together with its conmon.
	podmanReplaces = regexp.MustCompile(`\bpodman( \S+)* run( \S+)* --replace `)
	podmanRemoves  = regexp.MustCompile(`\bpodman( \S+)* rm `)
)

func hasCommand(commands [][]string, pattern *regexp.Regexp) bool {
	return slices.ContainsFunc(commands, func(args []string) bool { return pattern.MatchString(strings.Join(args, " ")) })
}

func redisKeeps(s Settings) bool {
	return s.value("save") != emptyValue || s.value("appendonly") == "yes"
}

func mosquittoKeeps(s Settings) bool { return s.value("persistence") == "true" }

// lacks reports whether a directory stays behind, and no other line says so.
func (a App) lacks(dir string) bool {
	return !a.Moves(dir) && !slices.ContainsFunc(a.State, func(p Place) bool { return p.Path == dir })
}

// Find returns the service of the first name of a unit that it knows, or the zero value.
func Find(units ...string) Service {
	for _, unit := range units {
		name, instance, _ := strings.Cut(strings.TrimSuffix(unit, ".service"), "@")
		if i := slices.IndexFunc(services, func(s Service) bool { return slices.Contains(s.units, name) }); i >= 0 {
			s := services[i]
			s.instance = instance
			return s
		}
	}
	return Service{}
}

// SettingsFile returns the pattern of the service's main file, or "". A file among the unit's arguments comes first.
func (s Service) SettingsFile(args []string) string {
	if s.settings == "" {
		return ""
	}
	for _, arg := range args {
		file := strings.TrimPrefix(arg, "--defaults-file=")
		if path.IsAbs(file) && slices.Contains([]string{".conf", ".cnf"}, path.Ext(file)) {
			return file
		}
	}
	return strings.ReplaceAll(s.settings, "%I", strings.ReplaceAll(s.instance, "-", "/"))
}

// EarlierSettings returns the pattern of the files that the service reads before its main one, or "".
func (s Service) EarlierSettings() string { return s.more }

// KnowsState reports whether State tells where the service keeps its state.
func (s Service) KnowsState() bool { return len(s.units) > 0 }

// Scratch returns the directories in which the service writes no state.
func (s Service) Scratch() []string { return s.scratch }

// State returns where the service keeps its state. A directory counts even while it is empty, because the service may
// write only when it stops. A pattern counts for each directory that it matches, and for that of each file with content.
func (s Service) State(settings Settings) (dir string, patterns []string) {
	if s.keeps != nil && !s.keeps(settings) {
		return "", nil
	}
	if s.spread != nil {
		patterns = s.spread(settings)
	}
	if s.dirKey != "" {
		dir = cmp.Or(settings.value(s.dirKey), s.dir)
	}
	switch {
	case dir == "":
		return "", slices.Concat(s.files, patterns)
	case !path.IsAbs(dir): // only the service knows where that is
		return "", patterns
	}
	return path.Clean(dir), patterns
}
