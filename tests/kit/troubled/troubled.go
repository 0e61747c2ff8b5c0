// Package troubled has a cluster for each kind of trouble.
package troubled

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/policy/voters/replica"
)

// Well returns three voters without a trouble. The app web runs on n1@h, and n2@h stands by.
func Well() *status.Document {
	all := []node.Name{"n1@h", "n2@h", "n3@h"}
	d := &status.Document{Schema: status.Schema, Cluster: "c", Node: "n1@h", Quorum: status.Quorum{OK: true, Mode: status.Embedded, Voters: all, Up: all}}
	for _, n := range all {
		d.Nodes = append(d.Nodes, status.Node{Name: n, State: status.NodeUp, Version: "v1"})
	}
	d.Apps = []status.App{{
		Name: "web", State: status.AppRunning, Node: "n1@h", Cause: status.CauseBest, TimeoutMS: new(int64), Nodes: [][]node.Name{{"n1@h"}, {"n2@h"}},
		Candidates: []status.Candidate{{Node: "n1@h", Standing: status.StandingRuns}, {Node: "n2@h", Standing: status.StandingPriority}},
	}}
	return d
}

// Walk runs a subtest for each kind of the table, with a cluster that has such a trouble.
func Walk(t *testing.T, test func(*testing.T, *status.Document, trouble.Trouble)) {
	for _, row := range trouble.Table {
		if row.Kind == trouble.Required { // it comes from the arguments of a command, and not from the cluster
			continue
		}
		t.Run(string(row.Kind), func(t *testing.T) {
			spoil := examples[row.Kind]
			if spoil == nil {
				t.Fatal("tests/kit/troubled has no example of this kind")
			}
			d := Well()
			spoil(cluster{d, &d.Apps[0], &d.Nodes[1], &d.Apps[0].Candidates[1]})
			found := explain.Troubles(d).Of(row.Kind)
			if len(found) == 0 {
				t.Fatalf("the example has only these troubles: %+v", explain.Troubles(d))
			}
			test(t, d, found[0])
		})
	}
}

type cluster struct {
	*status.Document
	web     *status.App
	n2      *status.Node
	standby *status.Candidate
}

func (c cluster) stop(state status.AppState, cause status.Cause) {
	c.web.State, c.web.Cause, c.web.Node = state, cause, ""
}

func (c cluster) loseQuorum() { c.Quorum.OK, c.Quorum.Up = false, c.Quorum.Up[:1] }

func files(state policy.FileState) func(cluster) {
	return func(c cluster) {
		c.Files = status.CompareFiles(map[node.Name]*policy.Files{"n2@h": {State: state}}, nil)
	}
}

// monitored gives the first nodes something that the others lack.
func monitored(m status.Monitoring, count int) func(cluster) {
	return func(c cluster) {
		for i := range c.Nodes {
			c.Nodes[i].Monitoring = status.Monitoring{Notifier: status.Missing, HTTP: status.Missing}
			if (i+1)%len(c.Nodes) < count { // the second node is the last to get it, and the app may run there
				c.Nodes[i].Monitoring = m
			}
		}
	}
}

func remark(kind trouble.Kind) func(cluster) {
	return func(c cluster) { c.n2.Remarks = status.Remarks{{App: "web", Kind: kind, Text: "a cause. Its way out"}} }
}

func nodeRemark(kind trouble.Kind) func(cluster) {
	return func(c cluster) { c.n2.Remarks = status.Remarks{{Kind: kind, Text: "a cause. Its way out"}} }
}

func replicaIs(state replica.State) func(cluster) {
	return func(c cluster) {
		c.Quorum = status.Quorum{OK: true, Mode: status.External, Servers: 3, Faults: []replica.Fault{{Server: "s3", State: state}}}
	}
}

// copied gives the app the key copy_every, and its standby a report.
func copied(r appdata.CopyReport) func(cluster) {
	r.Every = policy.Duration(time.Minute)
	return func(c cluster) { c.web.Candidates[0].Copy.Every, c.standby.Copy = r.Every, r }
}

var examples = map[trouble.Kind]func(cluster){
	trouble.NoQuorum:      cluster.loseQuorum,
	trouble.VotersDown:    func(c cluster) { c.Quorum.Up = c.Quorum.Up[:2] },
	trouble.FragileQuorum: func(c cluster) { c.Apps[0].Candidates[1].Node = "n2@elsewhere" },
	trouble.NodeDown:      func(c cluster) { c.n2.State = status.NodeDown },
	trouble.NodeStarting:  func(c cluster) { c.n2.State = status.NodeSyncing },
	trouble.GivenUp:       func(c cluster) { c.n2.State, c.Quorum.GivenUp = status.NodeDown, []node.Name{"n2@h"} },
	trouble.SpareDown:     func(c cluster) { c.Nodes = append(c.Nodes, status.Node{Name: "n9@h", State: status.NodeDown}) },
	trouble.NodeWaits:     func(c cluster) { c.Waiting = []string{"the specification to be stored"} },
	trouble.RecordsBehind: func(c cluster) { c.Quorum.Behind = "it catches up" },
	trouble.BadDisk:       func(c cluster) { c.n2.BadDisk = true },
	trouble.NodeFlaps:     func(c cluster) { c.n2.Failures, c.n2.CalmAt = 2, 1 },
	trouble.WardenFails:   func(c cluster) { c.n2.WardenFails = true },
	trouble.LongLease:     func(c cluster) { c.n2.ShortLeaseMS, c.n2.LeaseReason = 500, "it has one witness" },
	trouble.Versions:      func(c cluster) { c.n2.Version = "v2" },
	trouble.Paused: func(c cluster) {
		c.Pauses = []status.Pause{{Order: &policy.Order{Verb: policy.OrderPause, Name: "web"}}}
	},
	trouble.Drained:     func(c cluster) { c.n2.Drain = &policy.Order{Verb: policy.OrderDrain, Name: "n2@h"} },
	trouble.FilesWrong:  files(policy.FilesBroken),
	trouble.FilesDiffer: files(policy.FilesChanged),

	trouble.NoNotifier:   monitored(status.Monitoring{Notifier: status.Present}, 2),
	trouble.FewNotifiers: monitored(status.Monitoring{Notifier: status.Present}, 1),
	trouble.NoHTTP:       monitored(status.Monitoring{HTTP: status.Present}, 2),
	trouble.ReceiverFails: func(c cluster) {
		c.n2.Monitoring.Refusal = status.Refusal{Host: "h", Error: "the webhook has answered 403 Forbidden"}
	},

	trouble.AppDown:         func(c cluster) { c.stop(status.AppFailed, status.CauseFailed) },
	trouble.AppChanging:     func(c cluster) { c.stop(status.AppFailingOver, status.CauseProof) },
	trouble.Interrupted:     func(c cluster) { c.web.Interrupted, c.web.Check = true, "down: somebody has stopped its unit" },
	trouble.Restoring:       cluster.stopForRestore,
	trouble.LeaseEnds:       cluster.loseQuorum,
	trouble.Unreachable:     func(c cluster) { c.web.Unreachable = []standby.Port{{Error: "timeout"}} },
	trouble.Crashing:        func(c cluster) { c.web.Restarts = 2 },
	trouble.CrashesRecur:    func(c cluster) { c.web.CrashesRecur = true },
	trouble.Restarted:       func(c cluster) { c.web.Restarts = 1 },
	trouble.Unannounced:     func(c cluster) { c.web.Announce = policy.AnnouncePending },
	trouble.AnnounceFails:   func(c cluster) { c.web.Announce, c.web.AnnounceError = policy.AnnounceDone, "exit status 22" },
	trouble.Unhealthy:       func(c cluster) { c.web.Check = "health check failed" },
	trouble.OwnerIneligible: func(c cluster) { c.web.Ineligible = "no dongle" },
	trouble.LocalCopyDown:   func(c cluster) { c.web.Nodes, c.web.Candidates, c.web.DownOn = nil, nil, []node.Name{"n2@h"} },
	trouble.JobFailed:       func(c cluster) { c.web.Job = &status.Job{Trouble: job.Result{Outcome: job.Missed}} },
	trouble.JobOverdue:      func(c cluster) { c.web.Job = &status.Job{Overdue: true} },
	trouble.Ended: func(c cluster) {
		c.stop(status.AppStopped, status.CauseStopped)
		c.web.Ended = true
	},
	trouble.SingletonEnded: func(c cluster) {
		c.stop(status.AppStopped, status.CauseNoCandidate)
		c.web.Singleton, c.web.Ended = true, true
	},
	trouble.SingletonFailed: func(c cluster) {
		c.stop(status.AppFailed, status.CauseNoCandidate)
		c.web.Singleton, c.web.Error = true, "the command was killed"
	},

	trouble.StandbyUnable:   func(c cluster) { c.standby.Standing = status.StandingUndefined },
	trouble.CandidateUnable: func(c cluster) { c.web.Singleton, c.standby.Standing = true, status.StandingRefused },
	trouble.StandbyLacks: func(c cluster) {
		c.web.Differences = []status.Difference{{Node: "n2@h", Name: "file /etc/web", Lacks: true}}
	},
	trouble.SettingsDiffer: func(c cluster) {
		c.web.Settings = []status.SettingsDifference{{Node: "n2@h", State: status.SettingsOverdue, Names: []string{"file /etc/web"}, ChangedOn: []node.Name{"n1@h"}}}
	},
	trouble.StandbyDiffers:  func(c cluster) { c.web.Differences = []status.Difference{{Node: "n2@h", Name: "program"}} },
	trouble.RehearsalFailed: func(c cluster) { c.standby.Rehearsal = &standby.Result{Failure: "it has crashed"} },
	trouble.NoFailover:      func(c cluster) { c.standby.Standing = status.StandingDenied },

	trouble.NoRsync:        copied(appdata.CopyReport{Failure: appdata.NoRsync, Error: "rsync is missing. Install it"}),
	trouble.StandbyFull:    copied(appdata.CopyReport{Failure: appdata.Full, Error: "no room"}),
	trouble.CopyFails:      copied(appdata.CopyReport{Failure: appdata.Failed, Error: "input/output error"}),
	trouble.CopyShared:     copied(appdata.CopyReport{Failure: appdata.Shared, Error: "/srv/www is shared"}),
	trouble.SetAside:       copied(appdata.CopyReport{Aside: "/srv/aside", AsideCount: 1}),
	trouble.AsideCrowds:    copied(appdata.CopyReport{Aside: "/srv/aside", AsideCount: 1, AsideBytes: 5e9, AsideCrowds: true}),
	trouble.DatabaseCopies: copied(appdata.CopyReport{Undecided: true, Database: appdata.Database{Kind: "SQLite", Path: "/srv/www/db"}}),
	trouble.CopyWaits:      copied(appdata.CopyReport{Packages: true}),
	trouble.PauseTight:     copied(appdata.CopyReport{Tight: appdata.PauseWarning(3e9, 700*time.Millisecond, time.Second)}),
	trouble.CopyBlurred:    copied(appdata.CopyReport{Blur: "/srv/www/log keeps changing. Raise copy_pause"}),
	trouble.CopyKeyMissing: func(c cluster) { c.standby.Copy.Every = policy.Duration(time.Minute) },
	trouble.CopyOverdue: func(c cluster) {
		copied(appdata.CopyReport{})(c)
		c.standby.LagMS = new(time.Hour.Milliseconds())
	},
	trouble.FirstCopy: func(c cluster) {
		copied(appdata.CopyReport{})(c)
		c.standby.Standing = status.StandingNoData
	},

	trouble.Mount:        remark(trouble.Mount),
	trouble.Adopting:     remark(trouble.Adopting),
	trouble.TooOld:       nodeRemark(trouble.TooOld),
	trouble.Replaced:     remark(trouble.Replaced),
	trouble.ForeignMount: remark(trouble.ForeignMount),
	trouble.SecondHolder: remark(trouble.SecondHolder),
	trouble.Stamp:        remark(trouble.Stamp),
	trouble.Mounting:     remark(trouble.Mounting),
	trouble.Unstarted:    remark(trouble.Unstarted),
	trouble.DiskFull:     remark(trouble.DiskFull),
	trouble.OtherDisk:    remark(trouble.OtherDisk),
	trouble.DRBD:         remark(trouble.DRBD),
	trouble.DRBDBehind:   remark(trouble.DRBDBehind),
	trouble.PortTaken:    remark(trouble.PortTaken),
	trouble.Stray:        remark(trouble.Stray),
	trouble.Container:    remark(trouble.Container),
	trouble.Trap:         remark(trouble.Trap),
	trouble.Escapes:      remark(trouble.Escapes),
	trouble.Storage:      remark(trouble.Storage),
	trouble.LeftBehind:   remark(trouble.LeftBehind),
	trouble.Timer:        remark(trouble.Timer),
	trouble.VoterAddress: remark(trouble.VoterAddress),

	trouble.ReplicaDown:   replicaIs(replica.Down),
	trouble.ReplicaBehind: replicaIs(replica.Behind),
	trouble.FewReplicas: func(c cluster) {
		c.Quorum = status.Quorum{OK: true, Mode: status.External, Servers: 1, Leader: "s1", Room: 3}
	},
	trouble.RoleLoginExpires:   func(c cluster) { c.EndingLogins = []string{"the login of alice expires on 2030-01-02 at 03:04 UTC"} },
	trouble.LoginExpires:       nodeRemark(trouble.LoginExpires),
	trouble.CertificateExpires: nodeRemark(trouble.CertificateExpires),
	trouble.ServerCertificate:  nodeRemark(trouble.ServerCertificate),
	trouble.OpenServer:         nodeRemark(trouble.OpenServer),

	trouble.OtherRemark: remark("of_a_newer_node"),
}

func (c cluster) stopForRestore() {
	c.stop(status.AppStopped, status.CauseStopped)
	c.web.Order = &policy.Order{Verb: policy.OrderStop, Reason: "regent restore is under way"}
}
