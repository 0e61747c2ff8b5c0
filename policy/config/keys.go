package config

// This file has every configuration key. To add a key:
//
//  1. Add a field to Config or App. Set its default in newConfig or newApp, unless it is zero.
//  2. Add a row to Config.keys or App.keys. The row reads the key in both syntaxes, prints it for
//     "regent config show", and documents it. Copy a row with the same type of value.
//  3. Use the field. For a key of an app, say in fit.go which apps get it from "defaults".
//  4. Generate docs/configuration.md and the golden files: go test ./policy/config -rewrite
//
// If all nodes must agree on a key of an app, it is a part of the specification: see specKeys.
// A reload restarts an app if one of its keys changes: see keysWithoutRestart and Advice for the exceptions.

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Config holds the settings of all configuration files together.
type Config struct {
	Rules             policy.Rules
	RulesGiven        bool // a file sets "rules"
	Sync              policy.Sync
	Specs             []policy.Spec       // the distributed apps, sorted
	Permissions       map[policy.App]bool // an app without an entry is permitted
	NetTicktime       time.Duration       // 0: not set
	NATS              NATS
	Hosts             map[string]string // the address for the host part of node names
	Ports             Ports
	Addresses         map[node.Name]Address
	Lease             time.Duration // 0: the default, see Timing
	KVOutage          time.Duration // 0: the default, see Timing
	Watchdog          string        // path of the device; empty: none
	Servers           []node.Name   // empty: the default, see Voters
	Arbiter           node.Name
	ReplaceVoterAfter policy.Timeout
	AllowExec         bool
	RemoteApply       bool
	Cookies           map[node.Name]Foreign
	Apps              []App                        // all apps that are defined or distributed, sorted
	Env               map[string]map[string]string // JSON by application and key (OTP: application:get_env/2)
	Warnings          []Diagnostic

	at positions
}

func newConfig() *Config {
	return &Config{ReplaceVoterAfter: policy.Timeout(10 * time.Minute), Ports: defaultPorts, Hosts: map[string]string{}, Env: map[string]map[string]string{}}
}

// keys returns the keys at the top of a YAML file. In Erlang they are in the section regent, except
// inKernel and application_env.
func (c *Config) keys() []key {
	return []key{
		{"rules", oneOf(&c.Rules, policy.ErlangRules, policy.RegentRules),
			"Whether apps get [regent's defaults or Erlang's](#rules)."},
		{"sync", block([]key{
			{"mandatory", nodeList(&c.Sync.Mandatory, &c.at.mandatory),
				"A starting node waits for these nodes, and exits if one is missing."},
			{"optional", nodeList(&c.Sync.Optional, &c.at.optional),
				"A starting node waits for these too, but continues without them."},
			{"timeout", timeout(&c.Sync.Timeout, time.Millisecond),
				"How long a starting node waits. By default it does not wait."},
		}), ""},
		{"distributed", distributed(&c.Specs).at(&c.at.distributed),
			"Erlang's place for the keys `nodes` and `failover_timeout` of the apps. You don't need it if each app has `nodes`."},
		{"permissions", permissions(&c.Permissions),
			"Whether this node may run the app. By default it may."},
		{"net_ticktime", seconds(&c.NetTicktime),
			"For [messages between nodes](embed.md#how-do-nodes-send-messages): a node that is silent for this long is disconnected. This moves no app."},
		{"nats", externalNATS(c), ""},
		{"hosts", hosts(&c.Hosts),
			"The address of a host, which is the part of a node name after the `@`. You need no entry if DNS knows the host. A new address of a voter needs a restart of the nodes."},
		{"ports", inline(c.portKeys()), ""},
		{"addresses", addresses(&c.Addresses), ""},
		{"lease", durationByStore(&c.Lease, c.defaultLease(false), c.defaultLease(true)).at(&c.at.lease),
			"How long the other nodes wait before they take over the apps of a lost machine. At least `1s`, or `5s` with an external NATS. Slow disks and networks [need more](#which-lease-do-i-need), up to `10m`."},
		{"kv_outage", durationByStore(&c.KVOutage, policy.EmbeddedKVOutage, policy.ExternalKVOutage).at(&c.at.kvOutage),
			"Apps keep running if the store does not answer for this long, as when the voters elect a leader. If you set this time, it must fit into `lease`. Leave it out for [a shorter lease](#a-shorter-lease)."},
		{"watchdog", text(&c.Watchdog, "a device such as /dev/watchdog"),
			"A device that [resets the machine](apps.md#what-if-a-process-cant-be-killed) if an app can't be killed. It adds 11 s to this node's lease."},
		{"servers", servers(c),
			"The [voters](#voters) at the first boot."},
		{"arbiter", nodeName(&c.Arbiter).at(&c.at.arbiter),
			"One more voter, which runs no app. It gives a cluster of two machines its third vote."},
		{"replace_voter_after", timeout(&c.ReplaceVoterAfter, time.Second),
			"A spare node [replaces a voter](maintenance.md#changing-voters) that is down for this long. `infinity` turns that off."},
		{"allow_exec", boolean(&c.AllowExec),
			"Whoever may send [messages](embed.md#how-do-nodes-send-messages) to this node may also run programs on it."},
		{"remote_apply", boolean(&c.RemoteApply).at(&c.at.remoteApply),
			"Whoever has the cookie may [replace this file](maintenance.md#add-change-or-remove-an-app) with `regent apply FILE`, and so run programs on this machine."},
		{"cookies", cookies(&c.Cookies), ""},
		{"defaults", defaults(), "Each app gets those of these keys [that fit it](#what-all-apps-share), unless it has its own."},
		{"apps", apps(&c.Apps), ""},
		{"application_env", environments(c.Env),
			"Settings that apps written in Go can read."},
	}
}

// inKernel are the keys that Erlang has in OTP's section kernel.
var inKernel = []string{"sync", "distributed", "permissions", "net_ticktime"}

// distributedKeys returns the keys of an entry of "distributed".
func distributedKeys(s *policy.Spec) []key {
	return []key{
		{"app", appName(&s.App), "The name of the app."},
		{"timeout", timeout(&s.Timeout, 0),
			"The failover timeout: how long a dead node may take to return before its app moves."},
		{"nodes", nodeGroups(&s.Groups),
			"Where the app may run, best node first. Equal nodes form a nested list (Erlang: a tuple)."},
	}
}

// Ports are the first ports on each host. See PortMap.
type Ports struct{ Client, Cluster int }

func (c *Config) portKeys() []key {
	return []key{
		{"client", integer(&c.Ports.Client, 1, maxPort).at(&c.at.clientPort), "The [port](#ports) on which a voter listens for nodes, commands and apps."},
		{"cluster", integer(&c.Ports.Cluster, 1, maxPort).at(&c.at.clusterPort), "The port on which a voter listens for other voters."},
	}
}

// Address says where others reach a node.
type Address struct {
	Node            node.Name // set only by PortMap
	Client, Cluster string    // HOST:PORT; "" in Config.Addresses: the default of PortMap
}

func (a *Address) keys() []key {
	return []key{
		{"client", hostPort(&a.Client), "Where nodes, commands and apps reach NODE. It overrides `hosts` and `ports`."},
		{"cluster", hostPort(&a.Cluster), "Where other voters reach NODE."},
	}
}

func (n *NATS) keys() []key {
	return []key{
		{"server", serverURLs(&n.Server), "The servers of [your own NATS](nats.md), which the nodes use instead of voters. A flag of the node wins over the key with its name."},
		{"creds", absolutePath(&n.Creds), "The credentials file of the nodes' user. By default the nodes log in with a key from the cookie."},
		{"nkey", absolutePath(&n.NKey), "The file with the seed of that user, in place of `creds`."},
		{"tlsca", absolutePath(&n.CA), "The CA of the servers' certificates. By default the CAs of the system count."},
		{"tlscert", absolutePath(&n.Cert), "The client certificate."},
		{"tlskey", absolutePath(&n.Key), "The key of the client certificate."},
		{"tlsfirst", boolean(&n.TLSFirst), "Whether the servers have `handshake_first`."},
		{"js_domain", text(&n.Domain, "a JetStream domain"), "The JetStream domain of the store."},
		{"inbox_prefix", text(&n.InboxPrefix, "a subject"), "The prefix of the subjects for replies. By default it is `_INBOX`."},
	}
}

// Foreign says how to reach a node of another cluster (OTP: erlang:set_cookie/2).
type Foreign struct{ File, Server, Cluster string }

func (f *Foreign) keys() []key {
	return []key{
		{"file", text(&f.File, "a cookie file").before(warnAboutExpansion), "The cookie file for [messages](embed.md#how-do-nodes-send-messages) to a node of another cluster."},
		{"server", text(&f.Server, "the URL of a NATS server"), "The NATS URLs of that cluster, separated by commas."},
		{"cluster", text(&f.Cluster, "the name of a cluster"), "The name of that cluster, if it differs."},
	}
}

// App is the definition of an app, including defaults.
type App struct {
	Name        policy.App
	Local       bool     // the app is not distributed: every node that starts it runs its own copy
	Command     []string // see Defined
	Unit        string   // a systemd unit that runs instead of a command; with Compose, it is NAME.compose
	Compose     string   // the file of a Docker Compose project, which a node holds like a unit
	VolumeDir   string   // the directory on a mount that gets the project's named volumes
	FloatingIPs []FloatingIP
	Mounts      []Mount
	Data        []Storage     // sorted; without the Mounts
	MaxLag      time.Duration // 0 without Data
	Disposable  []Storage     // sorted; only for a Compose project
	Env         map[string]string
	Dir         string
	User, Group string
	Limits      policy.Limits
	NoLogin     bool   // the app gets no NATS login ("nats: false")
	Args        string // JSON; "": not set
	Type        policy.RestartType
	Checks      policy.Checks
	Stop        Stop
	Restart     policy.Restart
	Cleanup     Cleanup
	Announce    Announce
	Logs        Logs
	Included    []policy.App
	With, After []policy.App // as in the files; see Config.Together
	Takeover    policy.TakeoverMode
	Failback    policy.Failback
	Schedule    policy.Schedule
	OnCrashLoop policy.CrashLoop
	FullStart   bool           // the file says "start_type: full"
	StartPhases []policy.Phase // without those of included apps, see Config.Phases

	CopyEvery      time.Duration // 0: regent does not copy Data
	CopyBandwidth  policy.Bytes  // per second, for all standbys together; 0: no limit
	CopyExcept     []string      // patterns as in .gitignore
	DatabaseCopies DatabaseCopies

	CrashLoopGiven bool // a file sets "on_crash_loop", which overrides the default of the app's type
	Overlap        bool // a file says "takeover: overlap", which acts as "exclusive"

	StopTimeoutGiven bool // the app is a unit, and a file sets "stop.timeout"
	RestartGiven     bool // the app has a health check, and a file sets "restart" to its defaults

	freeze      time.Duration // see Config.Freeze
	freezeGiven bool

	copyPause      time.Duration // see CopyPause
	copyPauseGiven bool

	entry ownEntry
	when  restartWhen // until expandRestartWhen
}

// DefaultStopTimeout is how long an app may take to stop.
const DefaultStopTimeout = 10 * time.Second

func newApp(name policy.App, rules policy.Rules) App {
	a := App{
		Name:        name,
		Type:        policy.Temporary,
		Checks:      defaultChecks(),
		Stop:        Stop{Signal: "TERM", Timeout: DefaultStopTimeout},
		Restart:     defaultRestart(),
		Cleanup:     Cleanup{Timeout: time.Second},
		Logs:        Logs{Size: 10 << 20, Files: 5},
		Takeover:    policy.Exclusive,
		OnCrashLoop: policy.CrashNextNode,
		FullStart:   true,
	}
	if rules == policy.ErlangRules {
		a.Restart.Max, a.OnCrashLoop, a.FullStart = 0, policy.CrashStop, false
	}
	return a
}

func (a *App) keys() []key {
	return append([]key{
		{"command", command(&a.Command), "The program and its arguments. There is no shell."},
		{"unit", unit(&a.Unit).printIfUnset(func() bool { return a.Compose != "" }, ""), "A [systemd unit](services.md) that runs instead of a command."},
		{"compose", composeFile(&a.Compose), "The file of a [Docker Compose project](compose.md) that runs instead of a command."},
		{"floating_ip", floatingIPs(&a.FloatingIPs), "IP addresses that [move with the app](addresses.md). An app can consist of addresses alone, without `command` or `unit`."},
		{"announce", announce(&a.Announce), ""},
		{"mount", mounts(&a.Mounts), "Shared disks that [move with the app](disks.md). An app can consist of disks alone."},
		{"volume_dir", volumeDir(&a.VolumeDir), "A directory on the app's `mount` that gets [the named volumes](compose.md#how-do-i-put-the-volumes-on-a-shared-disk) of a Compose project."},
		{"data", storages(&a.Data), "The directories of the app's data, or the volumes of a Compose project. A node whose data is [missing, foreign or old](data.md) does not start the app."},
		{"copy_every", duration(&a.CopyEvery, copyEveryMin), "regent [copies `data` to the standbys](data.md#how-do-i-keep-copies-on-the-standbys) this often, and in each planned move. The minimum is `5s`."},
		{"copy_bandwidth", bandwidth(&a.CopyBandwidth), "The limit for the app's copies to all standbys together. By default there is none. Here `MB` is 1000 `kB`, and `MiB` is 1024 `KiB`."},
		{"copy_except", patterns(&a.CopyExcept), "Paths that [the copies leave out](data.md#how-do-i-keep-copies-on-the-standbys), such as `[cache/, \"*.log\"]`. The patterns are as in a `.gitignore` at the top of each directory of `data`."},
		{"copy_pause", copyPause(a), "The app [stands still](data.md#does-a-copy-pause-my-app) for at most this time, so that a copy is one instant of its data. The default is `1s`, and the maximum is a quarter of `copy_every`. With `0s`, regent takes no instants."},
		{"database_copies", oneOf(&a.DatabaseCopies, DatabaseCopiesWait, DatabaseCopiesUse), "Without the key, a [database](data.md#can-i-copy-a-database) fails over only to a copy that is one instant. `wait`: if the owner is lost, the app always waits for it. `use`: the app fails over to any copy, which may not open."},
		{"max_lag", maxLag(a), "A copy of `data` is old if it is more than this time behind the owner. The default is `15m`, or three times `copy_every` if that is longer. The minimum is `5s`, or twice `copy_every`."},
		{"disposable", storages(&a.Disposable), "The volumes and bind mounts of a Compose project whose content may be lost in a move."},
		{"env", variables(&a.Env), "Environment variables."},
		{"dir", text(&a.Dir, "a directory").before(warnAboutExpansion), "The working directory. By default it is that of the node."},
		{"user", text(&a.User, "a user"), "Runs the command as [another user](#another-user)."},
		{"group", text(&a.Group, "a group"), "The main group of the command. By default it is that of `user`."},
		{"limits", block([]key{
			{"memory", byteCount(&a.Limits.Memory, 8<<20), "The app is killed if it needs more [memory](apps.md#how-do-i-limit-an-app)."},
			{"cpu", processors(&a.Limits.CPU), "How many processors the app may keep busy, such as `0.5`."},
			{"files", optionalInteger(&a.Limits.Files, 16, 1<<30), "How many files each process of the app may have open."},
			{"tasks", optionalInteger(&a.Limits.Tasks, 1, 1<<22), "How many processes and threads the app may have."},
		}), ""},
		{"nats", negatedBoolean(&a.NoLogin), "Whether the app gets a [NATS login](apps.md#where-does-my-app-keep-its-state). By default it does."},
		{"args", bind(&a.Args, "anything", plain, (*decoder).arguments), "The app gets this value as JSON, in `REGENT_ARGS`. Arguments of the program belong in `command`."},
		{"type", oneOf(&a.Type, policy.Permanent, policy.Transient, policy.Temporary).before(notePlace(a, "type")),
			"The node exits when a `permanent` app ends or a `transient` app crashes, unless you set `on_crash_loop`. `regent start --type TYPE` overrides the type."},
		{"ready", appCheck(&a.Checks.Ready, "READY=1"), "The start is complete when this [check](apps.md#how-do-i-know-that-an-app-works) passes."},
		{"start_timeout", duration(&a.Checks.StartTimeout, time.Millisecond), "A start fails if it takes longer. With `ready`, the default is `30s`. Otherwise a distributed app has five minutes. Without this key, a `unit` also gets at least its own `TimeoutStartSec`."},
		{"health", appCheck(&a.Checks.Health, "WATCHDOG=1", retries(&a.Checks.Health, "the node restarts or moves the app")), "The node repeats this check while the app runs, and restarts or moves an app that fails it."},
		{"eligible", appCheck(&a.Checks.Eligible, "", retries(&a.Checks.Eligible, "the owner hands the app over")), "A node that fails [this check](apps.md#which-nodes-may-run-an-app) does not take this app, not even in a failover. It still runs other apps."},
		{"stop", inline([]key{
			{"signal", signal(&a.Stop.Signal), "The signal that asks the app to stop."},
			{"timeout", stopTimeout(a), "If the app has not stopped after this time, the node kills it. Without this key, a planned stop of a `unit` gets the unit's own `TimeoutStopSec`. For an app in Go, that [ends the whole program](embed.md#how-quickly-must-my-app-return)."},
		}), ""},
		{"freeze", freeze(a), "The app [survives a pause of the network](#which-pause-does-an-app-survive) of up to this time, frozen. Without the key that is `60s`, but the node kills a frozen app that could harm its successor. With `0s` the node kills the app when its lease runs out."},
		{"cleanup", cleanup(&a.Cleanup), ""},
		{"restart", restartLimit(a, []key{
			{"when", restartWhenField(a), "[After which ends](apps.md#how-do-i-get-restartalways) the app starts again. It stands for values of `type` and `on_crash_loop`. Short form: `restart: always`."},
			{"max", integer(&a.Restart.Max, 0, 1_000_000), "How often a node restarts a crashed app within `restart.within`. Then `on_crash_loop` decides. Failed restarts count too."},
			{"within", duration(&a.Restart.Within, time.Millisecond), "The period in which the node counts restarts. It is measured in the app's working time, so pauses, slow starts and hangs don't use it up."},
			{"backoff", duration(&a.Restart.Backoff, 0), "The pause before the first restart. It doubles with each restart."},
		}), ""},
		{"after", otherApps(a, &a.After), "The app [starts only when these apps run](apps.md#when-may-an-app-with-after-start), on any node."},
		{"logs", inline([]key{
			{"size", byteCount(&a.Logs.Size, 1<<10), "The size of one [log file](apps.md#where-is-an-apps-output)."},
			{"files", integer(&a.Logs.Files, 1, 100), "How many log files each node keeps, including the current one."},
		}), ""},
		{"included_applications", includedApps(a),
			"Apps whose [start phases](erlang.md#start-types-and-phases) run with those of this app."},
	}, a.specKeys()...)
}

// specKeys returns the keys of an app on which all nodes must agree. Each also has a field in
// policy.Spec, which spec.go fills, prints and compares.
func (a *App) specKeys() []key {
	return []key{
		{"nodes", a.entry.nodesField(),
			"Where the app may run, best node first. Equal nodes form a nested list. `all` is [every machine of the file](#which-nodes-are-all) but an arbiter. An app without nodes is *local*: each node that starts it runs a copy."},
		{"failover_timeout", a.entry.timeoutField(), "How long a dead node may take to return before the app moves. By default, and with `0s`, the app moves at once, unless [it would lose data](data.md#when-does-the-app-start-on-a-copy)."},
		{"takeover", takeoverMode(a),
			"`exclusive`: when a better node returns, the app stops and then starts there. `never`: the app stays. `overlap` acts as `exclusive`, with a warning."},
		{"failback", failback(&a.Failback), ""},
		{"on_crash_loop", crashLoop(a),
			"After `restart.max` restarts, the app moves to its next node, stops in the whole cluster, or [ends its node](apps.md#what-happens-when-an-app-crashes)."},
		{"start_type", either(&a.FullStart, "full", "otp"),
			"`full`: after a failover, `REGENT_START_TYPE` is `failover`. `otp`: as in Erlang, it is `normal` unless the app has start phases."},
		{"start_phases", startPhases(&a.StartPhases), "The steps of the app's start, in order, [as in Erlang](erlang.md#start-types-and-phases)."},
		{"schedule", schedule(a), ""},
		{"with", otherApps(a, &a.With), "The app runs [on the same node](apps.md#how-do-i-keep-apps-together) as these apps, which start first."},
	}
}

func (ip *FloatingIP) keys() []key {
	return []key{
		{"address", ipAddress(&ip.Address), "The address. If you need no `interface`, write only `floating_ip: 10.0.0.9/24`."},
		{"interface", text(&ip.Interface, "a network interface"), "The network interface that gets the address. By default it is the one whose subnet contains the address."},
	}
}

// Logs says how much of an app's output each node keeps.
type Logs struct {
	Size  policy.Bytes // size limit of one log file
	Files int
}

// Stop says how to stop an app.
type Stop struct {
	Signal  string // without "SIG"
	Timeout time.Duration
}

func (c *Cleanup) keys() []key {
	return []key{
		{"command", command(&c.Command), "A command that [removes what the app leaves behind](apps.md#how-do-i-remove-what-an-app-leaves-behind), such as a mount. It runs each time that the app has ended. Short form: `cleanup: [...]`."},
		{"timeout", duration(&c.Timeout, time.Millisecond), "After this time the cleanup is killed and has failed. This time is a part of the `lease`."},
		{"on_failure", either(&c.Blocks, "block", "continue"), "`block`: after a failed cleanup, no node starts the app until `regent reset`. `continue`: other nodes may start it."},
	}
}

func failback(f *policy.Failback) field {
	return block([]key{
		{"delay", duration((*time.Duration)(&f.Delay), 0), "The app [moves back](apps.md#when-does-an-app-move-back) when the better node has been up for this long."},
		{"healthy_for", duration((*time.Duration)(&f.HealthyFor), 0), "The better node must have had a good connection for this long."},
		{"window", window(&f.Window), "The app moves back only in this part of the day, such as `02:00-05:00`. The times are UTC."},
		{"max_per_hour", optionalInteger(&f.MaxPerHour, 1, policy.FailbacksMax), "The app moves back at most so often in an hour."},
	}).printIfUnset(func() bool { return *f == policy.Failback{} }, "")
}
