package trouble

import "slices"

// Kind names one thing that can be wrong. Scripts and alert rules compare with its value.
type Kind string

// The cluster and its nodes.
const (
	NoQuorum      Kind = "no_quorum"
	VotersDown    Kind = "voters_down"
	FragileQuorum Kind = "fragile_quorum"
	NodeDown      Kind = "node_down"
	NodeFlaps     Kind = "node_keeps_failing"
	NodeStarting  Kind = "node_starting"
	GivenUp       Kind = "given_up"
	SpareDown     Kind = "spare_down"
	NodeWaits     Kind = "node_waits"
	RecordsBehind Kind = "records_behind"
	BadDisk       Kind = "bad_disk"
	WardenFails   Kind = "warden_fails"
	LongLease     Kind = "long_lease"
	Versions      Kind = "versions"
	Paused        Kind = "paused"
	Drained       Kind = "drained"
	FilesWrong    Kind = "files_wrong"
	FilesDiffer   Kind = "files_differ"
	NoNotifier    Kind = "no_notifier"
	FewNotifiers  Kind = "few_notifiers"
	NoHTTP        Kind = "no_http"
	ReceiverFails Kind = "receiver_fails"
)

// The replicas of the records, and people's logins.
const (
	ReplicaDown      Kind = "replica_down"
	ReplicaBehind    Kind = "replica_behind"
	FewReplicas      Kind = "few_replicas"
	RoleLoginExpires Kind = "role_login_expires"
)

// Apps.
const (
	AppDown         Kind = "app_down"
	AppChanging     Kind = "app_changing"
	Interrupted     Kind = "interrupted"
	Restoring       Kind = "restoring"
	LeaseEnds       Kind = "lease_ends"
	Unreachable     Kind = "unreachable"
	Unannounced     Kind = "unannounced"
	AnnounceFails   Kind = "announce_fails"
	SingletonFailed Kind = "singleton_failed"
	Required        Kind = "required"
	Crashing        Kind = "crashing"
	CrashesRecur    Kind = "crashes_recur"
	Restarted       Kind = "restarted"
	Unhealthy       Kind = "unhealthy"
	OwnerIneligible Kind = "owner_not_eligible"
	LocalCopyDown   Kind = "local_app_down"
	Ended           Kind = "ended"
	SingletonEnded  Kind = "singleton_ended"
	JobFailed       Kind = "job_failed"
	JobOverdue      Kind = "job_overdue"
)

// Standbys.
const (
	StandbyUnable   Kind = "standby_unable"
	CandidateUnable Kind = "candidate_unable"
	StandbyLacks    Kind = "standby_lacks"
	StandbyDiffers  Kind = "standby_differs"
	SettingsDiffer  Kind = "settings_differ"
	RehearsalFailed Kind = "rehearsal_failed"
	NoFailover      Kind = "no_failover"
)

// The copies that regent makes.
const (
	NoRsync        Kind = "no_rsync"
	StandbyFull    Kind = "standby_full"
	CopyFails      Kind = "copy_fails"
	CopyOverdue    Kind = "copy_overdue"
	CopyKeyMissing Kind = "copy_key_missing"
	CopyShared     Kind = "copy_shared"
	FirstCopy      Kind = "first_copy"
	SetAside       Kind = "set_aside"
	AsideCrowds    Kind = "set_aside_room"
	DatabaseCopies Kind = "database_copies"
	CopyBlurred    Kind = "copy_blurred"
	PauseTight     Kind = "pause_tight"
	CopyWaits      Kind = "copy_waits"
)

// What a node notices on its own machine. It reports these as remarks, so they need no other condition.
const (
	Mount        Kind = "mount"
	Adopting     Kind = "adopting"
	Replaced     Kind = "replaced"
	ForeignMount Kind = "foreign_mount"
	SecondHolder Kind = "second_holder"
	Stamp        Kind = "stamp"
	Mounting     Kind = "mounting"
	Unstarted    Kind = "unstarted"
	DiskFull     Kind = "disk_full"
	OtherDisk    Kind = "other_disk"
	DRBD         Kind = "drbd"
	DRBDBehind   Kind = "drbd_behind"
	PortTaken    Kind = "port_taken"
	Stray        Kind = "stray"
	Container    Kind = "container"
	Storage      Kind = "storage"
	LeftBehind   Kind = "left_behind"
	Trap         Kind = "trap"
	Escapes      Kind = "escapes"
	Timer        Kind = "timer"
	VoterAddress Kind = "voter_address"
	TooOld       Kind = "too_old"
	OtherRemark  Kind = "remark"

	LoginExpires       Kind = "login_expires"
	CertificateExpires Kind = "certificate_expires"
	ServerCertificate  Kind = "server_certificate"
	OpenServer         Kind = "open_server"
)

// What a node reports too, although it only tells what has happened, or what an operator has done. No list of troubles has these.
const (
	Killed     Kind = "killed"     // a planned stop has ended in a kill
	Stopped    Kind = "stopped"    // the node has stopped containers that ran without regent
	Unreleased Kind = "unreleased" // units that are no longer apps still can't start
)

// What only "regent doctor" finds, when it examines the apps of a machine.
const (
	CannotStart Kind = "cannot_start"
	Unguarded   Kind = "unguarded"
)

var ofDoctor = []Row{
	{Kind: CannotStart, Level: Degraded, Fails: true, Topic: "programs", Meaning: "an app lacks something that its start needs"},
	{Kind: Unguarded, Level: Notice, Topic: "programs", Meaning: "regent can't stop all of an app's work"},
}

// Row declares a kind.
type Row struct {
	Kind    Kind
	Level   Level
	Meaning string // for the reference

	Fails bool   // "regent doctor" fails; otherwise it warns
	Topic string // the name of the check in "regent doctor"; empty: the app, or else the cluster
	Alert string // the alert that fires in place of that of the level, or NoAlert
}

// NoAlert is the Row.Alert of something that an operator wants.
const NoAlert = "none"

const appsOfNode = "apps of {node}"

// Table has all kinds.
var Table = []Row{
	{Kind: NoQuorum, Level: Degraded, Fails: true, Topic: "quorum", Alert: "RegentNoQuorum", Meaning: "too few voters are up, or the store does not answer"},
	{Kind: VotersDown, Level: Degraded, Topic: "nodes", Alert: "RegentNodeDown", Meaning: "the quorum holds, but not all voters are up"},
	{Kind: FragileQuorum, Level: Degraded, Topic: "failover", Meaning: "an app has standbys, but the loss of one machine would end the quorum"},
	{Kind: NodeDown, Level: Degraded, Topic: "nodes", Alert: "RegentNodeDown", Meaning: "a voter, or a node of an app, is down or silent"},
	{Kind: NodeFlaps, Level: Degraded, Topic: "nodes", Meaning: "a node has failed again within ten minutes of its return, and has not stayed up for ten minutes since"},
	{Kind: NodeStarting, Level: Degraded, Topic: "nodes", Meaning: "a node has booted, and waits for other nodes"},
	{Kind: GivenUp, Level: Degraded, Topic: "nodes", Meaning: "a node is down, and a recovery has given it up"},
	{Kind: SpareDown, Level: Notice, Topic: "nodes", Meaning: "a node that is no voter, and in no list, is not up"},
	{Kind: NodeWaits, Level: Degraded, Topic: "node", Meaning: "the node that answers waits for the store, or for another node"},
	{Kind: RecordsBehind, Level: Degraded, Topic: "copies", Meaning: "the voter that answers has an incomplete replica of the records"},
	{Kind: BadDisk, Level: Degraded, Topic: "disk of {node}", Meaning: "a node can't write to its data directory"},
	{Kind: WardenFails, Level: Degraded, Fails: true, Topic: "warden", Meaning: "the warden of a node keeps failing"},
	{Kind: LongLease, Level: Notice, Topic: "lease", Meaning: "a short lease is set, but does not hold"},
	{Kind: Versions, Level: Notice, Topic: "versions", Meaning: "the nodes run different versions of regent"},
	{Kind: Paused, Level: Degraded, Topic: "pause", Meaning: "`regent pause` holds automatic moves"},
	{Kind: Drained, Level: Degraded, Topic: "drain", Alert: NoAlert, Meaning: "a node is drained"},
	{Kind: FilesWrong, Level: Degraded, Topic: "configuration files", Alert: "RegentOldFile", Meaning: "the files of a node are broken, outdated, or differ where they must not"},
	{Kind: FilesDiffer, Level: Notice, Topic: "configuration files", Meaning: "a node's files differ from what runs, or from other nodes' files"},
	{Kind: NoNotifier, Level: Degraded, Topic: "monitoring", Meaning: "`regent notify` runs beside half of the voters or more, but not beside this one"},
	{Kind: FewNotifiers, Level: Notice, Topic: "monitoring", Meaning: "`regent notify` runs, but beside less than half of the voters"},
	{Kind: NoHTTP, Level: Degraded, Topic: "monitoring", Meaning: "half of the voters or more have the flag `--http`, but this one lacks it"},
	{Kind: ReceiverFails, Level: Degraded, Fails: true, Topic: "monitoring", Meaning: "the receiver of `regent notify` has taken no message for a minute, although one waits"},

	{Kind: ReplicaDown, Level: Degraded, Topic: "replicas", Meaning: "a replica of the records has been silent for 20 s"},
	{Kind: ReplicaBehind, Level: Degraded, Topic: "replicas", Meaning: "a replica of the records has lagged for 20 s"},
	{Kind: FewReplicas, Level: Degraded, Topic: "replicas", Meaning: "the records could have three replicas, but have fewer"},
	{Kind: RoleLoginExpires, Level: Notice, Topic: "logins", Meaning: "the last login of a person expires within two weeks"},

	{Kind: AppDown, Level: Down, Fails: true, Alert: "RegentAppDown", Meaning: "an app should run, but does not"},
	{Kind: AppChanging, Level: Down, Alert: "RegentAppDown", Meaning: "an app should run, but is still starting, stopping or failing over"},
	{Kind: Interrupted, Level: Down, Fails: true, Alert: "RegentAppDown", Meaning: "an app is down on its owner, as during an upgrade"},
	{Kind: Restoring, Level: Down, Fails: true, Meaning: "`regent restore` has stopped an app, and has not started it again"},
	{Kind: LeaseEnds, Level: Down, Fails: true, Alert: "RegentNoQuorum", Meaning: "an app runs only until its lease ends"},
	{Kind: Unreachable, Level: Down, Fails: true, Meaning: "other nodes can no longer connect to an app"},
	{Kind: Unannounced, Level: Down, Fails: true, Meaning: "`announce` has not yet succeeded on this owner"},
	{Kind: SingletonFailed, Level: Down, Fails: true, Alert: "RegentSingletonFailed", Meaning: "the last run under `regent run` has failed"},
	{Kind: Required, Level: Down, Fails: true, Alert: NoAlert, Meaning: "a name that you gave to the check runs nowhere"},
	{Kind: Crashing, Level: Degraded, Alert: "RegentAppCrashes", Meaning: "an app runs, but has crashed at least twice since it last ran well"},
	{Kind: CrashesRecur, Level: Degraded, Meaning: "an app has crashed three times on one node, at most 15 minutes apart"},
	{Kind: Restarted, Level: Notice, Meaning: "an app runs, but has had one crash, or failed starts, since it last ran well"},
	{Kind: Unhealthy, Level: Degraded, Meaning: "the last health check of an app has failed"},
	{Kind: AnnounceFails, Level: Degraded, Meaning: "`announce` has succeeded on the owner, but fails now"},
	{Kind: OwnerIneligible, Level: Degraded, Alert: "RegentOwnerNotEligible", Meaning: "the node that runs an app fails the check `eligible`"},
	{Kind: LocalCopyDown, Level: Degraded, Alert: "RegentLocalAppDown", Meaning: "a local app runs, but not on all of its nodes"},
	{Kind: Ended, Level: Notice, Alert: "RegentAppEnded", Meaning: "an app has ended by itself, and stays stopped"},
	{Kind: SingletonEnded, Level: Notice, Meaning: "a command under `regent run` has ended without an error"},
	{Kind: JobFailed, Level: Degraded, Alert: "RegentJobFailed", Meaning: "a run of a job has failed, or was interrupted or missed"},
	{Kind: JobOverdue, Level: Degraded, Alert: "RegentJobOverdue", Meaning: "a job is late, or a wrong clock holds it up"},

	{Kind: StandbyUnable, Level: Degraded, Alert: "RegentStandbyUnable", Meaning: "a standby is up, but could not take an app over"},
	{Kind: CandidateUnable, Level: Degraded, Meaning: "a standby under `regent run` could not take over"},
	{Kind: StandbyLacks, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "a standby lacks something that the app has on its owner"},
	{Kind: SettingsDiffer, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "a changed setting has not reached all machines in five minutes"},
	{Kind: StandbyDiffers, Level: Notice, Topic: appsOfNode, Meaning: "a part of an app differs between a standby and the owner"},
	{Kind: RehearsalFailed, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "a standby has failed its last rehearsal"},
	{Kind: NoFailover, Level: Notice, Meaning: "no standby can run an app, or an app that it needs does not run"},

	{Kind: NoRsync, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "a node of an app with `copy_every` lacks rsync"},
	{Kind: StandbyFull, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "a standby has no room for the next copy"},
	{Kind: CopyFails, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "the copies to a standby fail for another reason"},
	{Kind: CopyOverdue, Level: Degraded, Topic: appsOfNode, Meaning: "a copy is behind by more than twice `copy_every` and a minute"},
	{Kind: CopyKeyMissing, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "only some of an app's nodes have `copy_every`"},
	{Kind: CopyShared, Level: Notice, Topic: appsOfNode, Meaning: "an app has `copy_every`, but its data is on shared storage"},
	{Kind: FirstCopy, Level: Degraded, Topic: appsOfNode, Meaning: "a standby has no usable copy yet, and one is under way"},
	{Kind: SetAside, Level: Notice, Topic: appsOfNode, Meaning: "a node has set files aside that a copy would have destroyed"},
	{Kind: AsideCrowds, Level: Degraded, Topic: appsOfNode, Meaning: "files are set aside on a disk whose room is short"},
	{Kind: DatabaseCopies, Level: Degraded, Meaning: "a standby gets no instant of a database"},
	{Kind: CopyWaits, Level: Notice, Meaning: "copies wait for dpkg or rpm on a standby, or for a member of their group"},
	{Kind: CopyBlurred, Level: Notice, Meaning: "the files of a copy are from different moments"},
	{Kind: PauseTight, Level: Notice, Meaning: "the pauses for an app's copies use most of `copy_pause`"},

	{Kind: Mount, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "the start of an app's unit mounts a disk that nothing unmounts"},
	{Kind: Adopting, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "a unit or a project ran before it became an app, and has not stopped yet"},
	{Kind: Replaced, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "an app still runs a program that has been replaced on disk"},
	{Kind: ForeignMount, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "somebody else has mounted the disk of an app"},
	{Kind: SecondHolder, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "another machine answers for a floating address"},
	{Kind: Stamp, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "the owner can't stamp a directory of an app"},
	{Kind: Mounting, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "the mount of a disk takes long"},
	{Kind: Unstarted, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "a node has stopped the unit that ran before, and nobody has started its app"},
	{Kind: DiskFull, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "a disk of an app has no room"},
	{Kind: OtherDisk, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "a node sees another file system on an app's device than the owner"},
	{Kind: DRBD, Level: Notice, Topic: appsOfNode, Meaning: "a machine has a DRBD device, which regent does not support"},
	{Kind: DRBDBehind, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "an app's DRBD device is disconnected, is catching up, or lacks a disk"},
	{Kind: PortTaken, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "another program has a port of an app on a standby"},
	{Kind: Stray, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "containers or other work of an app may run without regent"},
	{Kind: Container, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "a container is unhealthy or paused, or Docker does not tell"},
	{Kind: Storage, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "an app would not find all its data on another machine, or a Compose project names data that it lacks"},
	{Kind: LeftBehind, Level: Notice, Topic: appsOfNode, Meaning: "a standby has files of an app that its keys don't name"},
	{Kind: Trap, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "a setting of a database would do harm in a recovery, or after a failover"},
	{Kind: Escapes, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "an app hands its work to processes that regent can't stop"},
	{Kind: Timer, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "a systemd timer triggers the unit of an app that has no schedule"},
	{Kind: VoterAddress, Level: Degraded, Topic: appsOfNode, Meaning: "a machine has lost the address at which the others seek its voter"},
	{Kind: TooOld, Level: Degraded, Fails: true, Topic: "versions", Meaning: "a node runs a version before 0.7.0, and is refused as a standby"},
	{Kind: LoginExpires, Level: Degraded, Topic: "login of {node}", Meaning: "the login of a node for NATS expires within two weeks"},
	{Kind: CertificateExpires, Level: Degraded, Topic: "certificates of {node}", Meaning: "a certificate in a node's files expires within two weeks"},
	{Kind: ServerCertificate, Level: Degraded, Topic: "certificates", Meaning: "the certificate of a NATS server expires within two weeks"},
	{Kind: OpenServer, Level: Degraded, Fails: true, Topic: "access to NATS", Meaning: "an external NATS on another machine has neither TLS nor a login"},
	{Kind: OtherRemark, Level: Degraded, Fails: true, Topic: appsOfNode, Meaning: "a newer node reports something that this version does not know"},
}

// Row returns the declaration of a kind. A kind that the table lacks counts as OtherRemark.
func (k Kind) Row() Row {
	for _, rows := range [][]Row{Table, ofDoctor} {
		if i := slices.IndexFunc(rows, func(r Row) bool { return r.Kind == k }); i >= 0 {
			return rows[i]
		}
	}
	return OtherRemark.Row()
}
