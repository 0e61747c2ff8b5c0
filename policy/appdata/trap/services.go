package trap

import (
	"cmp"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/regent/regent/internal/lazy"
)

// Service is a well-known service. In a path, %I is the instance of a template, with / for each dash.
type Service struct {
	units    []string // without a version, the instance and the suffix
	programs []string // they tell the service under any other name
	settings string   // the pattern of its main file on Debian
	more     string   // the pattern of files that it reads before, or of its main file on other systems

	needsArgument bool // the program reads its settings only if an argument names them

	dirKeys []string                // the first of these settings names the directory of its state
	dir     string                  // that directory without a setting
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
	isAlarm    bool // it fails the check
}

const seeRecipe = ". See docs/recipes.md#"

var services = []Service{
	{
		units: []string{"rabbitmq-server", "rabbitmq"}, programs: []string{"rabbitmq-server"}, settings: "/etc/rabbitmq/rabbitmq-env.conf",
		dirKeys: []string{"MNESIA_BASE"}, dir: "/var/lib/rabbitmq/mnesia",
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
	redisLike("redis"),
	redisLike("valkey"),
	{
		units: []string{"mosquitto"}, programs: []string{"mosquitto"}, needsArgument: true, settings: "/etc/mosquitto/mosquitto.conf",
		dirKeys: []string{"persistence_location"}, dir: "/var/lib/mosquitto", keeps: mosquittoKeeps,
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
		units: []string{"postfix"}, programs: []string{"postfix", "postmulti"}, settings: "/etc/postfix/main.cf",
		dirKeys: []string{"queue_directory"}, dir: "/var/spool/postfix", spread: postfixMail, scratch: []string{"/var/lib/postfix"},
		traps: []trap{{
			text: "on a standby, the next copy sets local mail aside, such as that of cron, and nobody delivers it. " +
				"Add /maildrop/* to copy_except" + seeRecipe + "postfix-with-dovecot",
			isOpen: func(a App) bool { return a.Copies("/var/spool/postfix/maildrop/mail") },
		}},
	},
	{
		units: []string{"dovecot"}, programs: []string{"dovecot"}, settings: "/etc/dovecot/dovecot.conf",
		spread: dovecotMail, scratch: []string{"/var/lib/dovecot"},
		traps: []trap{{
			text: "Dovecot keeps the mail folders in the homes of its users, which would stay behind in a move. " +
				"Move them into a directory of the data, and set mail_path, or mail_location before version 2.4" + seeRecipe + "postfix-with-dovecot",
			isOpen: func(a App) bool {
				isInHomes := func(pattern string) bool { return strings.HasPrefix(pattern, homes) }
				return slices.ContainsFunc(dovecotMail(a.Settings), isInHomes) && a.lacks("/home")
			},
		}},
	},
	{units: []string{"dnsmasq"}, settings: "/etc/dnsmasq.d/*", more: "/etc/dnsmasq.conf", spread: dnsmasqLeases},
	{
		units: []string{"named", "bind9"}, programs: []string{"named"}, settings: "/etc/bind/named.conf", more: "/etc/named.conf",
		files: []string{"/var/lib/bind/*.jnl", "/var/cache/bind/*.nz[df]", "/var/named/*.jnl", "/var/named/*.nz[df]"},
		traps: []trap{{
			text: "BIND keeps its DNSSEC keys and the zones of rndc addzone in the directory of its options, such as /var/cache/bind, " +
				"which would stay behind in a move. Add that directory to data" + seeRecipe + "bind",
			isOpen: func(a App) bool { return a.lacks(cmp.Or(a.Settings.value("directory"), "/var/cache/bind")) },
		}},
	},
	{
		units: []string{"slapd"}, programs: []string{"slapd"},
		settings: "/etc/ldap/slapd.d/cn=config/olcDatabase=*.ldif", more: "/etc/openldap/slapd.d/cn=config/olcDatabase=*.ldif",
		dirKeys: []string{"olcDbDirectory"}, files: []string{"/var/lib/ldap/data.mdb"},
		traps: []trap{{
			text: "slapd keeps its schema and its list of indexes in slapd.d, below /etc/ldap or /etc/openldap, and searches miss entries if the machines differ there. " +
				"Add that directory to data" + seeRecipe + "slapd",
			isOpen: func(a App) bool {
				return a.Settings.value("olcDbDirectory") != "" && a.lacks("/etc/ldap/slapd.d") && a.lacks("/etc/openldap/slapd.d")
			},
		}},
	},
	{
		units: []string{"smbd", "smb"}, programs: []string{"smbd"},
		settings: "/etc/samba/smb.conf", files: []string{"/var/lib/samba/private/*db"},
		traps: []trap{{
			text: "Samba keeps its users in /var/lib/samba, and their SIDs depend on the name of the host. " +
				"Have that directory in data, and set netbios name to the present name" + seeRecipe + "samba",
			isOpen: func(a App) bool { return a.lacks("/var/lib/samba/private") || a.Settings.value("netbios name") == "" },
		}},
	},
	{
		units: []string{"postgresql"}, settings: "/etc/postgresql/%I/postgresql.conf", more: "/etc/postgresql/%I/pg_hba.conf",
		dirKeys: []string{"data_directory", "PGDATA"}, files: []string{"/var/lib/pgsql/data/PG_VERSION"},
	},
	{
		units: []string{"mariadb", "mysql", "mysqld"}, programs: []string{"mariadbd", "mysqld"}, settings: "/etc/mysql/my.cnf", more: "/etc/my.cnf",
		dirKeys: []string{"datadir"}, files: []string{"/var/lib/mysql/ibdata1"},
		traps: []trap{{
			text: "after a failover, a replica or a backup of the binary log may have commits that the database has lost. " +
				"Make them anew after each event data_lost" + seeRecipe + "mariadb",
			isOpen: func(a App) bool { return a.Keys.Copies && a.Settings.matches(`(^|\s--)log[-_]bin($|[\s=])`) },
		}},
	},
}

// redisLike describes Redis, or a fork that has only changed the name.
func redisLike(name string) Service {
	return Service{
		units: []string{name + "-server", name}, programs: []string{name + "-server"},
		settings: "/etc/" + name + "/" + name + ".conf", needsArgument: true,
		dirKeys: []string{"dir"}, dir: "/var/lib/" + name, keeps: redisKeeps,
		traps: []trap{{
			text: "the server saves rarely, so a lost machine can cost an hour of writes. Run " + name + "-cli config set appendonly yes, " +
				"and later config rewrite: an edit of the file alone empties the server" + seeRecipe + "redis",
			isOpen: func(a App) bool { return redisKeeps(a.Settings) && a.Settings.value("appendonly") != "yes" },
		}},
	}
}

// trapsOfAnyApp don't depend on the service.
var trapsOfAnyApp = []trap{{
	text: "podman 5 fails its next start on a machine where regent has had to kill the container. " +
		"Add ExecStartPre=-/usr/bin/podman rm --force --ignore NAME to [Service], with the name of the container" + seeRecipe + "podman-quadlet",
	isOpen: func(a App) bool {
		return hasCommand(a.Commands, podmanReplaces) && !hasCommand(a.Before, podmanRemoves)
	},
}, {
	text: "its health check fails while RabbitMQ recovers a virtual host, so regent would break off that recovery. " +
		"Write ping in place of check_virtual_hosts" + seeRecipe + "rabbitmq",
	isOpen:  func(a App) bool { return strings.Contains(strings.Join(a.Health, " "), "check_virtual_hosts") },
	isAlarm: true,
}}

var (
	// Each Quadlet has --replace. In podman 5, that fails once if the old container was killed together with its conmon.
	podmanReplaces = lazy.Compile(`\bpodman( \S+)* run( \S+)* --replace `)
	podmanRemoves  = lazy.Compile(`\bpodman( \S+)* rm `)
)

func hasCommand(commands [][]string, pattern *lazy.Regexp) bool {
	return slices.ContainsFunc(commands, func(args []string) bool { return pattern.MatchString(strings.Join(args, " ")) })
}

func redisKeeps(s Settings) bool {
	return s.value("save") != emptyValue || s.value("appendonly") == "yes"
}

func mosquittoKeeps(s Settings) bool { return s.value("persistence") == "true" }

// lacks reports whether a directory stays behind, and no other line says so.
func (a App) lacks(dir string) bool {
	return !a.Moves(dir) && !slices.ContainsFunc(a.Places, func(p Place) bool { return p.Path == dir })
}

// versioned matches a name such as postgresql-16. For other services, such a number is that of a second instance.
var versioned = lazy.Compile(`^(postgresql)-?[\d.]+$`)

// Find returns the service of the first name of a unit that it knows, or the zero value.
func Find(units ...string) Service {
	for _, unit := range units {
		name, instance, _ := strings.Cut(strings.TrimSuffix(unit, ".service"), "@")
		name = versioned.ReplaceAllString(name, "$1")
		if i := slices.IndexFunc(services, func(s Service) bool { return slices.Contains(s.units, name) }); i >= 0 {
			s := services[i]
			s.instance = instance
			return s
		}
	}
	return Service{}
}

// Identify is like Find, and also knows a service by its program. It then has only the traps, because the usual directories
// may be those of another instance.
func Identify(units []string, commands [][]string) Service {
	if s := Find(units...); s.KnowsState() {
		return s
	}
	for _, program := range programsIn(commands) {
		i := slices.IndexFunc(services, func(s Service) bool { return slices.Contains(s.programs, program) })
		switch {
		case i < 0:
		case services[i].needsArgument:
			return Service{needsArgument: true, traps: services[i].traps}
		default:
			return Service{settings: services[i].settings, more: services[i].more, traps: services[i].traps}
		}
	}
	return Service{}
}

// installedProgram matches a path such as /usr/sbin/named. A bare word may as well be the name of a user.
var installedProgram = lazy.Compile(`/s?bin/([\w.-]+)(?:$|[\s;"'])`)

// programsIn returns the names of the programs that commands start, also through a shell.
func programsIn(commands [][]string) (names []string) {
	for _, args := range commands {
		if len(args) > 0 {
			names = append(names, path.Base(args[0]))
		}
		for _, found := range installedProgram.FindAllStringSubmatch(strings.Join(args, " "), -1) {
			names = append(names, found[1])
		}
	}
	return names
}

// SettingsFile returns the pattern of the service's main file, or "". A file among the unit's arguments comes first.
func (s Service) SettingsFile(args []string) string {
	if s.settings == "" && !s.needsArgument {
		return ""
	}
	for _, arg := range args {
		file := strings.TrimPrefix(arg, "--defaults-file=")
		if path.IsAbs(file) && slices.Contains([]string{".conf", ".cnf"}, path.Ext(file)) {
			return file
		}
	}
	return s.withInstance(s.settings)
}

func (s Service) withInstance(pattern string) string {
	return strings.ReplaceAll(pattern, "%I", strings.ReplaceAll(s.instance, "-", "/"))
}

// EarlierSettings returns the pattern of the files that the service reads before its main one, or "".
func (s Service) EarlierSettings() string { return s.withInstance(s.more) }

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
	for _, key := range s.dirKeys {
		dir = cmp.Or(dir, settings.value(key))
	}
	switch dir = cmp.Or(dir, s.dir); {
	case dir == "":
		return "", slices.Concat(s.files, patterns)
	case !path.IsAbs(dir): // only the service knows where that is
		return "", patterns
	}
	return path.Clean(dir), patterns
}
