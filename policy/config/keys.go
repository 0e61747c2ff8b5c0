package config

// This file has every configuration key. To add a key:
//
//  1. Add a field to Config or App. Set its default in newConfig or newApp, unless it is zero.
//  2. Add a row to Config.keys or App.keys. The row reads the key in both syntaxes, prints it for
//     "regent config show", and documents it. Copy a row with the same type of value.
//  3. Use the field. For a key of an app, say in fit.go which apps get it from "defaults".
//  4. Generate docs/configuration.md and the golden files: go test ./policy/config -rewrite
//
// If no value can stand for the default, the key takes the word "auto": see auto.go and show.go.
// If all nodes must agree on a key of an app, it is a part of the specification: see specKeys.
// A reload restarts an app if one of its keys changes: see keysWithoutRestart and Advice for the exceptions.

import (
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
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
				"A starting node exits if one of these is missing."},
			{"optional", nodeList(&c.Sync.Optional, &c.at.optional),
				"A starting node waits for these, then continues."},
			{"timeout", timeout(&c.Sync.Timeout, time.Millisecond),
				"How long a starting node waits, if at all."},
		}), ""},
		{"distributed", distributed(&c.Specs).at(&c.at.distributed),
			"Erlang's place for `nodes` and `failover_timeout`."},
		{"permissions", permissions(&c.Permissions),
			"With `false`, this node doesn't run the app."},
		{"net_ticktime", seconds(&c.NetTicktime),
			"For messages: a node disconnects after this much silence."},
		{"nats", externalNATS(c), ""},
		{"hosts", hosts(&c.Hosts),
			"A machine's address. If a voter's changes, restart the nodes."},
		{"ports", inline(c.portKeys()), ""},
		{"addresses", addresses(&c.Addresses), ""},
		{"lease", durationByStore(&c.Lease, c.defaultLease(false), c.defaultLease(true)).at(&c.at.lease),
			"The [wait before a failover](#which-lease-do-i-need). `auto` is 3 s plus the time for cleanups. An external NATS [may need 20 s](#a-shorter-lease)."},
		{"kv_outage", durationByStore(&c.KVOutage, policy.EmbeddedKVOutage, policy.ExternalKVOutage).at(&c.at.kvOutage),
			"Apps survive a store that is silent for this long. `auto` is 1.3 s, or 10 s with an external NATS."},
		{"watchdog", text(&c.Watchdog, "a device such as /dev/watchdog"),
			"A device that [resets the machine](apps.md#what-if-a-process-cant-be-killed) if an app can't be killed. It adds 11 s to the lease."},
		{"servers", servers(c),
			"The [voters](#voters) at the first boot."},
		{"arbiter", nodeName(&c.Arbiter).at(&c.at.arbiter),
			"A voter that runs no app, as the third of two machines."},
		{"replace_voter_after", timeout(&c.ReplaceVoterAfter, time.Second),
			"Another node [replaces a voter](maintenance.md#changing-voters) that is down for this long."},
		{"allow_exec", boolean(&c.AllowExec),
			"[Messages](embed.md#how-do-nodes-send-messages) may start programs on this node."},
		{"remote_apply", boolean(&c.RemoteApply).at(&c.at.remoteApply),
			"Whoever has the cookie may replace this file with `regent apply FILE`, and so run programs here."},
		{"cookies", cookies(&c.Cookies), ""},
		{"defaults", defaults(), "Keys that [all apps share](#what-all-apps-share)."},
		{"apps", apps(), ""},
		{"application_env", environments(c.Env),
			"Settings for apps in Go."},
	}
}

// inKernel are the keys that Erlang has in OTP's section kernel.
var inKernel = []string{"sync", "distributed", "permissions", "net_ticktime"}

// distributedKeys returns the keys of an entry of "distributed".
func distributedKeys(s *policy.Spec) []key {
	return []key{
		{"app", appName(&s.App), "The app's name."},
		{"timeout", timeout(&s.Timeout, 0),
			"The same as `failover_timeout`."},
		{"nodes", nodeGroups(&s.Groups),
			"The same as the app's `nodes`."},
	}
}

// Ports are the first ports on each host. See PortMap.
type Ports struct{ Client, Cluster int }

func (c *Config) portKeys() []key {
	return []key{
		{"client", integer(&c.Ports.Client, 1, maxPort).at(&c.at.clientPort), "A voter's [port](#ports) for nodes, commands and apps."},
		{"cluster", integer(&c.Ports.Cluster, 1, maxPort).at(&c.at.clusterPort), "A voter's port for other voters."},
	}
}

// Address says where others reach a node.
type Address struct {
	Node            node.Name // set only by PortMap
	Client, Cluster string    // HOST:PORT; "" in Config.Addresses: the default of PortMap
}

func (a *Address) keys() []key {
	return []key{
		{"client", hostPort(&a.Client), "Overrides `hosts` and `ports.client`."},
		{"cluster", hostPort(&a.Cluster), "Overrides `hosts` and `ports.cluster`."},
	}
}

func (n *NATS) keys() []key {
	return []key{
		{"server", serverURLs(&n.Server), "[Your own NATS](nats.md), instead of voters. Before you change to another NATS or account, **stop all nodes**."},
		{"creds", absolutePath(&n.Creds), "The nodes' credentials. By default they log in with the cookie."},
		{"nkey", absolutePath(&n.NKey), "A seed file, instead of `creds`."},
		{"tlsca", absolutePath(&n.CA), "The CA of the servers."},
		{"tlscert", absolutePath(&n.Cert), "The client certificate."},
		{"tlskey", absolutePath(&n.Key), "The certificate's key."},
		{"tlsfirst", boolean(&n.TLSFirst), "Whether the servers have `handshake_first`."},
		{"js_domain", text(&n.Domain, "a JetStream domain"), "The JetStream domain."},
		{"inbox_prefix", text(&n.InboxPrefix, "a subject"), "Replaces `_INBOX`."},
	}
}

// Foreign says how to reach a node of another cluster (OTP: erlang:set_cookie/2).
type Foreign struct{ File, Server, Cluster string }

func (f *Foreign) keys() []key {
	return []key{
		{"file", text(&f.File, "a cookie file").before(warnAboutExpansion), "The cookie file for messages to a node of another cluster."},
		{"server", text(&f.Server, "the URL of a NATS server"), "That cluster's URLs, separated by commas."},
		{"cluster", text(&f.Cluster, "the name of a cluster"), "Its name, if it differs."},
	}
}

// App is the definition of an app, including defaults.
type App struct {
	Name                policy.App
	Local               bool     // the app is not distributed: every node that starts it runs its own copy
	OnEachNode          bool     // a file says that it is local, with "nodes: each"
	Command             []string // see Defined
	Unit                string   // a systemd unit that runs instead of a command; with Compose, it is NAME.compose
	Compose             string   // the file of a Docker Compose project, which a node holds like a unit
	VolumeDir           string   // the directory on a mount that gets the project's named volumes
	FloatingIPs         []FloatingIP
	Mounts              []Mount
	Data                []Storage     // sorted; without the Mounts
	HasNoData           bool          // a file says "data: none"
	MaxLag              time.Duration // 0 without Data
	Disposable          []Storage     // sorted
	Env                 map[string]string
	Dir                 string
	User, Group         string
	Limits              policy.Limits
	NoLogin             bool   // the app gets no NATS login ("nats: false")
	Args                string // JSON; "": not set
	Type                policy.RestartType
	Checks              policy.Checks
	Stop                Stop
	Restart             policy.Restart
	Cleanup             Cleanup
	Announce            Announce
	Logs                Logs
	Included            []policy.App
	With, Beside, After []policy.App // as in the files; see Config.Together
	Takeover            policy.TakeoverMode
	Failback            policy.Failback
	Schedule            policy.Schedule
	OnCrashLoop         policy.CrashLoop
	FullStart           bool           // the file says "start_type: full"
	StartPhases         []policy.Phase // without those of included apps, see Config.Phases

	CopyEvery      time.Duration // 0: regent does not copy Data
	CopyBandwidth  policy.Bytes  // per second, for all standbys together; 0: no limit
	CopyExcept     []string      // patterns as in .gitignore
	DatabaseCopies DatabaseCopies

	CrashLoopGiven bool // a file sets "on_crash_loop", which overrides the default of the app's type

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
		Cleanup:     Cleanup{Timeout: time.Second, Blocks: true},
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
		{"unit", unit(&a.Unit).printIfUnset(func() bool { return a.Compose != "" }, ""), "A [systemd unit](services.md), instead of a command."},
		{"compose", composeFile(&a.Compose).before(warnAboutExpansion), "A [Compose file](compose.md), instead of a command."},
		{"floating_ip", floatingIPs(&a.FloatingIPs), "IP addresses that [move with the app](addresses.md), such as `10.0.0.9/24`."},
		{"announce", announce(&a.Announce), ""},
		{"mount", mounts(&a.Mounts), "Shared disks that [move with the app](disks.md)."},
		{"volume_dir", volumeDir(&a.VolumeDir).before(warnAboutExpansion), "A directory on the `mount` for [a project's volumes](compose.md#how-do-i-put-the-volumes-on-a-shared-disk)."},
		{"data", data(a), "The directories or Compose volumes of [the app's data](data.md). A new unit without any needs `none`."},
		{"copy_every", duration(&a.CopyEvery, copyEveryMin), "How often regent [copies `data` to the standbys](data.md#how-do-i-keep-copies-on-the-standbys). The minimum is `5s`."},
		{"copy_bandwidth", bandwidth(&a.CopyBandwidth), "The limit for all standbys together, such as `10MB/s` or `80Mbit/s`."},
		{"copy_except", patterns(&a.CopyExcept), "Paths that regent neither copies nor deletes, as in a `.gitignore`. `/cache/*` copies that directory empty."},
		{"copy_pause", copyPause(a), "The longest [pause for an instant](data.md#does-a-copy-pause-my-app). With `0s`, regent takes no instants."},
		{"database_copies", oneOf(&a.DatabaseCopies, DatabaseCopiesWait, DatabaseCopiesUse).orAuto(zero(&a.DatabaseCopies)), "A [database](data.md#can-i-copy-a-database) fails over only to an instant (`auto`), to any copy (`use`), or waits for its owner (`wait`)."},
		{"max_lag", maxLag(a), "A copy is too old after this time. `auto` is 15 minutes, or three times `copy_every` if that is longer."},
		{"disposable", storages(&a.Disposable), "Directories and Compose volumes that a move may lose."},
		{"env", variables(&a.Env), "Environment variables."},
		{"dir", text(&a.Dir, "a directory").before(warnAboutExpansion), "The working directory."},
		{"user", text(&a.User, "a user").before(warnAboutUser), "Runs the command as [another user](#another-user)."},
		{"group", text(&a.Group, "a group").before(warnAboutExpansion), "By default, the group of `user`."},
		{"limits", block([]key{
			{"memory", byteCount(&a.Limits.Memory, 8<<20), "A command is killed if it needs more memory, such as `512M`."},
			{"cpu", processors(&a.Limits.CPU), "A command's processors, such as `0.5`."},
			{"files", optionalInteger(&a.Limits.Files, 16, 1<<30), "Open files for each process."},
			{"tasks", optionalInteger(&a.Limits.Tasks, 1, 1<<22), "A command's processes and threads."},
		}), ""},
		{"nats", negatedBoolean(&a.NoLogin).withDefault("true"), "With `false`, the app gets no [NATS login](apps.md#where-does-my-app-keep-its-state)."},
		{"args", bind(&a.Args, "anything", plain, (*decoder).arguments), "The app gets this as JSON, in `REGENT_ARGS`."},
		{"type", oneOf(&a.Type, policy.Permanent, policy.Transient, policy.Temporary).before(notePlace(a, "type")),
			"As in Erlang, the node exits if a `permanent` app ends or a `transient` app crashes. `on_crash_loop` overrides that."},
		{"ready", appCheck(&a.Checks.Ready, true), "The start is complete when this [check](#checks) passes."},
		{"start_timeout", autoDuration(&a.Checks.StartTimeout, time.Millisecond), "A longer start fails. `auto` is 30 s with `ready`, and otherwise five minutes. A unit gets at least its `TimeoutStartSec`, and [a database](apps.md#what-if-a-recovery-takes-long) has no limit."},
		{"health", appCheck(&a.Checks.Health, true, retries(&a.Checks.Health)), "An app that fails this [check](#checks) restarts or moves."},
		{"eligible", appCheck(&a.Checks.Eligible, false, retries(&a.Checks.Eligible)), "A node that fails this [check](#checks) does not run the app."},
		{"stop", inline([]key{
			{"signal", signal(&a.Stop.Signal), "Asks a command to stop."},
			{"timeout", stopTimeout(a), "The time until the node kills a stopping app. `auto` is 10 s, or a unit's `TimeoutStopSec`."},
		}), ""},
		{"freeze", freeze(a), "The longest [outage that the app survives](guarantee.md#which-outage-does-an-app-survive). `auto` is 60 s at most. `60s` also keeps it frozen beside a successor."},
		{"cleanup", cleanup(&a.Cleanup), ""},
		{"restart", restartLimit(a, []key{
			{"when", restartWhenField(a), "[When the app starts again](apps.md#how-do-i-get-restartalways). `auto` is after a crash, as with `on-failure`. `unless-stopped` means `always`. Short form: `restart: always`."},
			{"max", integer(&a.Restart.Max, 0, 1_000_000), "How often a crashed app restarts in place. `auto` is 3, or 0 for a job. An unhealthy app then moves sooner."},
			{"within", duration(&a.Restart.Within, time.Millisecond), "The working time in which restarts count. `auto` is 5 s."},
			{"backoff", duration(&a.Restart.Backoff, 0), "The first wait, which then doubles. `auto` is 200 ms."},
		}), ""},
		{"after", otherApps(a, &a.After), "The app starts, or fails over, only while these apps are ready on any node. It keeps running if they stop."},
		{"logs", inline([]key{
			{"size", byteCount(&a.Logs.Size, 1<<10), "The size of one log file."},
			{"files", integer(&a.Logs.Files, 1, 100), "How many log files a node keeps."},
		}), ""},
		{"included_applications", includedApps(a),
			"Apps whose start phases run too."},
	}, a.specKeys()...)
}

// specKeys returns the keys of an app on which all nodes must agree. Each also has a field in
// policy.Spec, which spec.go fills, prints and compares.
func (a *App) specKeys() []key {
	return []key{
		{"nodes", a.entry.nodesField(),
			"Where the app [may run](#which-nodes-are-all), best first. A list or `all` gives one instance, and `each` one on each node."},
		{"failover_timeout", a.entry.timeoutField().withDefault("0s"), "How long the app waits for a dead node. It waits longer if [it would lose data](data.md#when-does-the-app-start-on-a-copy)."},
		{"takeover", takeoverMode(a),
			"With `never`, the app doesn't move back to a better node."},
		{"failback", failback(&a.Failback), ""},
		{"on_crash_loop", crashLoop(a),
			"[What follows the last restart](apps.md#what-happens-when-an-app-crashes). `auto` is `next_node`, unless `type` or `rules` differ. `end_node` can cost the quorum."},
		{"start_type", either(&a.FullStart, "full", "otp"),
			"With `otp`, a failover has the [start type](erlang.md#start-types-and-phases) `normal`."},
		{"start_phases", startPhases(&a.StartPhases), "[As in Erlang](erlang.md#start-types-and-phases). Each is `NAME` or `{NAME: ARGS}`."},
		{"schedule", schedule(a), ""},
		{"with", otherApps(a, &a.With), "The app runs [on the same node](apps.md#how-do-i-keep-apps-together) as these apps, and only while they run."},
		{"beside", otherApps(a, &a.Beside), "Like `with`, but the app does not need these apps."},
	}
}

func (ip *FloatingIP) keys() []key {
	return []key{
		{"address", ipAddress(&ip.Address), "The address, if you need `interface`."},
		{"interface", text(&ip.Interface, "a network interface"), "By default, the interface whose subnet contains the address."},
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
		{"command", command(&c.Command), "[Runs after each end](apps.md#how-do-i-remove-what-an-app-leaves-behind) of the app. Short form: `cleanup: [...]`."},
		{"timeout", duration(&c.Timeout, time.Millisecond), "A part of the lease. Allow 300 ms more than the command needs."},
		{"on_failure", onFailure(c), "After a failed cleanup or stop of a oneshot unit, no node starts the app until `regent reset`. With `continue`, the other nodes do."},
	}
}

func failback(f *policy.Failback) field {
	return block([]key{
		{"delay", duration((*time.Duration)(&f.Delay), 0), "How long a better node must be up before the app [moves back](apps.md#when-does-an-app-move-back)."},
		{"healthy_for", duration((*time.Duration)(&f.HealthyFor), 0), "How long its connection must be good."},
		{"window", window(&f.Window), "When the app may move back, in UTC, such as `02:00-05:00`."},
		{"max_per_hour", optionalInteger(&f.MaxPerHour, 1, policy.FailbacksMax), "How often it may move back."},
	}).printIfUnset(func() bool { return *f == policy.Failback{} }, "")
}

// takeoverMode reads the key takeover.
func takeoverMode(a *App) field {
	return oneOf(&a.Takeover, policy.Exclusive, policy.Never).before(func(d *decoder, v *tree.Value) {
		if v.Text == "overlap" {
			d.errorf(v.At, "takeover can't be overlap: the old copy always stops before the new one starts").Hint = "remove the key; docs/embed.md says how the new instance gets its state"
			v.Text = string(policy.Exclusive) // so that there is no second error
		}
	})
}
