package web

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Metrics counts what one node has done and seen since it started. The methods may be called from
// any goroutine and never block. docs/reference.md explains the metrics.
type Metrics struct {
	registry *prometheus.Registry

	byApp                                     map[audit.EventType]*prometheus.CounterVec
	claims, starts, deaths, renewals, refused *prometheus.CounterVec
	dropped                                   *prometheus.CounterVec
	fences, suspicions                        prometheus.Counter
	renewalTime                               prometheus.Histogram
	copyPauses                                *prometheus.HistogramVec

	outages outages
}

// NewMetrics makes the counters of a node. It creates the counters of the given apps and refusals with
// the value 0, because monitoring can't watch a metric that does not exist.
func NewMetrics[Reason ~string](apps []config.App, refusals []Reason) *Metrics {
	registry := prometheus.NewRegistry()
	counter := func(name, help string, labels ...string) *prometheus.CounterVec {
		return promauto.With(registry).NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
	}
	m := &Metrics{
		registry: registry,
		byApp: map[audit.EventType]*prometheus.CounterVec{
			audit.DoubleOwner:    counter("regent_double_owner_total", "Alarms: this node saw two owners of one app, or an epoch that went down. Must stay 0.", "app"),
			audit.AppStartFailed: counter("regent_start_failures_total", "Starts on this node that failed.", "app"),
			audit.AppStopped:     counter("regent_stops_total", "Instances that this node stopped.", "app"),
			audit.AppExited:      counter("regent_exits_total", "Instances on this node that ended by themselves.", "app"),
			audit.AppFrozen:      counter("regent_freezes_total", "Instances that this node froze because its lease ran out.", "app"),
			audit.Failover:       counter("regent_failovers_total", "Apps that this node took from an owner that had ended.", "app"),
			audit.Takeover:       counter("regent_takeovers_total", "Apps that this node took from a running owner.", "app"),
		},
		claims:     counter("regent_claims_total", "Claims of this node that the store acknowledged.", "app", "how"),
		starts:     counter("regent_starts_total", "Instances that this node began to start.", "app", "kind"),
		deaths:     counter("regent_certificates_total", "Proofs that a node is dead, by source: a warden, the end of a lease, or a check of this machine's processes.", "by"),
		renewals:   counter("regent_renewals_total", "Attempts to renew the lease.", "outcome"),
		refused:    counter("regent_refused_total", "Connections, subjects and commands that this node refused.", "reason"),
		dropped:    counter("regent_log_lines_dropped_total", "Lines of output that are missing from the app's log files, or from the node's log.", "app", "from"),
		fences:     counter("regent_fences_total", "Times that this node lost its session and killed its apps.").WithLabelValues(),
		suspicions: counter("regent_suspicions_total", "Times that this node reported another node as suspect.").WithLabelValues(),
		renewalTime: promauto.With(registry).NewHistogram(prometheus.HistogramOpts{
			Name: "regent_renewal_duration_seconds", Help: "How long successful renewals took.",
			Buckets: []float64{.001, .0025, .005, .01, .025, .05, .1, .2, .4, 1, 2.5},
		}),
		copyPauses: promauto.With(registry).NewHistogramVec(prometheus.HistogramOpts{
			Name: "regent_copy_pause_seconds", Help: "How long an app on this node stood still in each pause for a copy of its data.",
			Buckets: []float64{.005, .01, .025, .05, .1, .15, .25, .5, 1, 2.5, 10},
		}, []string{"app"}),
	}
	for _, by := range []string{"warden", "lease", "same_host"} {
		m.deaths.WithLabelValues(by)
	}
	for _, a := range apps {
		m.byApp[audit.DoubleOwner].WithLabelValues(string(a.Name))
		m.byApp[audit.AppFrozen].WithLabelValues(string(a.Name))
	}
	for _, r := range refusals {
		m.refused.WithLabelValues(string(r))
	}
	return m
}

// CountEvent counts an event of the history.
func (m *Metrics) CountEvent(e audit.Event) {
	app := strings.ToValidUTF8(string(e.App), "?") // an invalid label would panic
	switch op := machine.Op(e.Op); {
	case m.byApp[e.Type] != nil:
		m.byApp[e.Type].WithLabelValues(app).Inc()
	case e.Type == audit.Claimed && op == machine.OpReassert:
		m.claims.WithLabelValues(app, "reassert").Inc()
	case e.Type == audit.Claimed:
		m.claims.WithLabelValues(app, "claim").Inc()
	case e.Type == audit.AppStarting:
		m.starts.WithLabelValues(app, e.Detail).Inc()
	case e.Type == audit.Fenced:
		m.fences.Inc()
	case e.Type == audit.NodeSuspect:
		m.suspicions.Inc()
	case e.Type == audit.NodeDown && (e.Proof == policy.ProofSameHost || e.Proof == policy.ProofNextRun):
		m.deaths.WithLabelValues("same_host").Inc()
	case e.Type == audit.NodeDown && e.Proof == policy.ProofLease:
		m.deaths.WithLabelValues("lease").Inc()
	}
}

// CountWrite counts a write if it is a renewal.
func (m *Metrics) CountWrite(op machine.Op, outcome policy.Outcome, took time.Duration) {
	if op != machine.OpRenew {
		return
	}
	m.renewals.WithLabelValues(outcome.String()).Inc()
	if outcome == policy.OutcomeOK {
		m.renewalTime.Observe(took.Seconds())
	}
}

// CountWardenProof counts a proof of death that a warden has announced.
func (m *Metrics) CountWardenProof() { m.deaths.WithLabelValues("warden").Inc() }

// CountDroppedLines counts lines of an app's output that the node could not write.
func (m *Metrics) CountDroppedLines(app policy.App, from string, lines int) {
	m.dropped.WithLabelValues(string(app), from).Add(float64(lines))
}

// CountCopyPause counts a pause for a copy. The app stands for its whole group.
func (m *Metrics) CountCopyPause(app policy.App, took time.Duration) {
	m.copyPauses.WithLabelValues(string(app)).Observe(took.Seconds())
}

// CountRefusal counts a connection, subject or command that the node has refused.
func (m *Metrics) CountRefusal(reason string) { m.refused.WithLabelValues(reason).Inc() }

// Values are what the node knows now.
type Values struct {
	Version, Cluster string
	Status           *machine.Status
	Now              machine.Instant
	Quorum           status.Quorum
	Singletons, Jobs []status.App
	Troubles         trouble.List
	Dropped          map[string]uint64 // messages, by reason

	Used map[string]float64 // how much of each limit is used; 1: all

	EventsLost, EventsWaiting uint64
}

// valuesCollector reads the Values at each request.
type valuesCollector struct {
	read    func() Values
	outages *outages
}

// outages remembers between two requests since when each app is down. The time in the status begins again at each failed start.
type outages struct {
	mu    sync.Mutex
	since map[policy.App]time.Time // for an app that ran at the last request: the time of that request
	down  map[policy.App]bool
}

// update returns for how long each app has been down that should run.
func (o *outages) update(d *status.Document, now time.Time) map[policy.App]time.Duration {
	o.mu.Lock()
	defer o.mu.Unlock()
	since, down, lasted := map[policy.App]time.Time{}, map[policy.App]bool{}, map[policy.App]time.Duration{}
	for i := range d.Apps {
		a, began := &d.Apps[i], now
		if down[a.Name] = d.Lacks(a); down[a.Name] {
			began = cmp.Or(o.since[a.Name], a.Since.UTC(), now)
			if changed := a.Since.UTC(); !o.down[a.Name] && changed.After(began) {
				began = changed
			}
			lasted[a.Name] = max(now.Sub(began), time.Millisecond)
		}
		since[a.Name] = began
	}
	o.since, o.down = since, down
	return lasted
}

// Describe sends nothing, so that Collect may send any metric.
func (valuesCollector) Describe(chan<- *prometheus.Desc) {}

func (c valuesCollector) Collect(ch chan<- prometheus.Metric) {
	type labels = prometheus.Labels
	send := func(name string, l labels, value float64, help string) {
		valueType := prometheus.GaugeValue
		if strings.HasSuffix(name, "_total") {
			valueType = prometheus.CounterValue
		}
		ch <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, l), valueType, value)
	}
	v := c.read()
	st, left := v.Status, 0.0
	if st.Session != "" && st.Fence != 0 {
		left = max(st.Fence.Sub(v.Now).Seconds(), 0)
	}
	send("regent_build_info", labels{"version": v.Version, "cluster": v.Cluster, "node": string(st.Node)}, 1, "Always 1. The labels describe this node.")
	send("regent_session", nil, boolToFloat(left > 0), "1 while this node has a valid session.")
	send("regent_deadline_seconds", nil, left, "Seconds until this node must freeze or kill its apps, unless it renews its lease; 0 without a lease.")
	send("regent_quorum", nil, boolToFloat(v.Quorum.OK), "1 while the store has a quorum, as far as this node knows.")
	stall := cmp.Or(st.Stall, &status.Stall{})
	send("regent_store_stall_seconds", nil, float64(stall.ForMS)/1000, "For how long the store has not answered this node's renewals, while its apps run on; otherwise 0.")
	send("regent_servers", nil, float64(v.Quorum.Servers), "NATS servers that keep the store.")
	send("regent_events_lost_total", nil, float64(v.EventsLost), "Events of this node that are missing in the history.")
	send("regent_events_waiting", nil, float64(v.EventsWaiting), "Events of this node that are not in the history yet.")
	for reason, n := range v.Dropped {
		send("regent_messages_dropped_total", labels{"reason": reason}, float64(n), "Messages that were dropped, by reason.")
	}

	series := map[trouble.Trouble]bool{} // several troubles may have the same labels
	for _, t := range v.Troubles {
		app := policy.App(strings.ToValidUTF8(string(t.App), "?")) // an invalid label would panic
		series[trouble.Trouble{Kind: t.Kind, Level: t.Level, App: app, Node: t.Node}] = true
	}
	for t := range series {
		l := labels{"kind": string(t.Kind), "level": string(t.Level), "app": string(t.App), "node": string(t.Node)}
		send("regent_trouble", l, 1, "1 for each trouble that regent status --check lists, as this node sees it.")
	}

	nodes := map[status.NodeState]float64{status.NodeSyncing: 0, status.NodeUp: 0, status.NodeSuspect: 0, status.NodeDown: 0, status.NodeLeft: 0}
	for _, n := range st.Nodes {
		nodes[n.State]++
	}
	for state, n := range nodes {
		send("regent_nodes", labels{"state": string(state)}, n, "Nodes that this node knows, by state.")
	}

	for limit, used := range v.Used {
		send("regent_limit_used_ratio", labels{"limit": limit}, used, "How much of a limit is used. At 1 the limit is reached.")
	}
	oldFiles := map[[2]string]bool{} // several problems may name the same node
	for _, p := range st.Files {
		for _, n := range p.Nodes {
			oldFiles[[2]string{string(n), p.Kind}] = true
		}
	}
	for file := range oldFiles {
		send("regent_old_file", labels{"node": file[0], "kind": file[1]}, 1, "1 for each node whose files differ from what runs, from the cluster, or from the other nodes.")
	}
	doc := &status.Document{Quorum: v.Quorum, Nodes: st.Nodes, Apps: st.Apps}
	for _, n := range doc.MissingNodes() {
		send("regent_node_down", labels{"node": string(n)}, 1, "1 for each voter, and each node in the list of an app, that does not answer.")
	}
	for i := range v.Jobs {
		sendJob(&v.Jobs[i], send)
	}
	for _, a := range v.Singletons {
		if app, running := (labels{"app": string(a.Name)}), a.State == status.AppRunning; running || doc.FindApp(a.Name) == nil { // as in the status
			send("regent_singleton_running", app, boolToFloat(running), "1 if a candidate of regent run runs the singleton.")
			send("regent_singleton_failed", app, boolToFloat(doc.Lacks(&a)), "1 if the last run of the singleton has failed or was lost, until the next run or regent forget. Also 1 in a crash loop.")
		}
	}
	downFor := c.outages.update(doc, time.Now())
	for _, a := range st.Apps {
		app, running := labels{"app": string(a.Name)}, a.State == status.AppRunning
		here := running && a.Node == st.Node || slices.Contains(a.RunningOn, st.Node)
		send("regent_app_running", app, boolToFloat(running), "1 if the app runs somewhere, as this node sees it.")
		send("regent_app_wanted", app, boolToFloat(a.ShouldRun()), "1 if the app should run: it was started, and has neither been stopped nor finished.")
		send("regent_app_ended", app, boolToFloat(a.Ended), "1 if the app has ended by itself, and stays stopped until somebody starts it.")
		send("regent_app_down_seconds", app, downFor[a.Name].Seconds(), "For how long the app has had no instance although it should run; otherwise 0.")
		send("regent_app_owned", app, boolToFloat(here), "1 if the app runs on this node.")
		send("regent_app_state", labels{"app": string(a.Name), "state": string(a.State)}, 1, "1 for the state that the app is in, as this node sees it.")
		send("regent_app_restarts", app, float64(a.Restarts), "Restarts of the app since it last ran well.")
		if e := a.LastExit; e != nil {
			send("regent_app_last_exit_status", app, float64(e.Status), "The status with which the app last ended by itself; 128 plus a signal; -1: another failure.")
			send("regent_app_last_exit_info", labels{"app": string(a.Name), "reason": e.PublicReason()}, 1, "Always 1. The reason says how the app last ended. For its last lines, run: regent why APP")
			send("regent_app_last_run_seconds", app, float64(e.RanMS)/1000, "How long the app had run when it last ended by itself.")
		}
		if running && a.Ineligible != "" {
			send("regent_owner_not_eligible", labels{"app": string(a.Name), "node": string(a.Node)}, 1, "1 while the node that runs the app fails its check eligible.")
		}
		for _, n := range a.DownOn {
			if a.ShouldRun() {
				send("regent_local_app_down", labels{"app": string(a.Name), "node": string(n)}, 1, "1 for each node where a local app should run too, but does not.")
			}
		}
		if !a.Local() {
			send("regent_app_epoch", app, float64(a.Epoch), "The app's epoch, as this node sees it. Must never go down.")
		}
		for _, v := range a.Candidates {
			if running && v.Standing.Unable() {
				standby := labels{"app": string(a.Name), "node": string(v.Node), "reason": string(v.Standing)}
				send("regent_standby_unable", standby, 1, "1 for each standby of a running app that could not take it over now.")
			}
			if v.LagMS != nil {
				send("regent_data_lag_seconds", labels{"app": string(a.Name), "node": string(v.Node)}, explain.Lag(v).Seconds(), "How far a standby's copy of the app's data is behind the owner's last stamp.")
			}
		}
	}
}

func boolToFloat(yes bool) float64 {
	if yes {
		return 1
	}
	return 0
}

// sendJob sends the metrics of an app with a schedule. They come from the store, so all nodes have the same.
func sendJob(a *status.App, send func(name string, l prometheus.Labels, value float64, help string)) {
	j, app := a.Job, prometheus.Labels{"app": string(a.Name)}
	send("regent_job_running", app, boolToFloat(a.InRun()), "1 while a run of the job is under way.")
	send("regent_job_overdue", app, boolToFloat(j.Overdue || j.ClockAhead), "1 if a run has not begun a minute after its due time, or if a wrong clock holds the job up.")
	send("regent_job_next_timestamp_seconds", app, j.Next.Sub(0).Seconds(), "The next due time of the job, as a Unix time; 0 while the job is stopped.")
	send("regent_job_last_success_timestamp_seconds", app, j.LastSuccess.Sub(0).Seconds(), "When the last successful run ended, as a Unix time; 0: never.")
	for _, outcome := range []job.Outcome{job.Failed, job.Interrupted, job.Missed} {
		labels := prometheus.Labels{"app": string(a.Name), "outcome": string(outcome)}
		send("regent_job_failed", labels, boolToFloat(j.Trouble.Outcome == outcome), "1 after a run with the outcome failed, interrupted or missed, until a later success or regent reset.")
		var last policy.Time
		for _, r := range j.Results {
			if r.Outcome == outcome {
				last = r.Ended
			}
		}
		send("regent_job_last_failure_timestamp_seconds", labels, last.Sub(0).Seconds(), "When the job last had this outcome, as a Unix time; 0: not among its last results.")
	}
}
