package web

import (
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// Build says which node the metrics belong to.
type Build struct {
	Version string
	Cluster string
	Node    node.Name
}

// Metrics are the metrics of one node. The methods may be called from any goroutine and never
// block.
type Metrics struct {
	registry *prometheus.Registry

	doubles, claims, starts, failures, stops, exits *prometheus.CounterVec
	failovers, takeovers, certificates, renewals    *prometheus.CounterVec
	refused                                         *prometheus.CounterVec
	fences, suspicions                              prometheus.Counter
	renewal                                         prometheus.Histogram
}

// NewMetrics makes the metrics of a node. It reads source at each request.
func NewMetrics(b Build, source Source) *Metrics {
	m := &Metrics{registry: prometheus.NewRegistry()}
	vec := func(name, help string, labels ...string) *prometheus.CounterVec {
		v := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
		m.registry.MustRegister(v)
		return v
	}
	one := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
		m.registry.MustRegister(c)
		return c
	}
	m.doubles = vec(nameDoubleOwner, "Alarms: this node saw two owners of one app, or an epoch that was lower than an earlier one. Must stay 0.", labelApp)
	m.claims = vec(nameClaims, "Claims that were acknowledged to this node.", labelApp, labelKind)
	m.starts = vec(nameStarts, "Instances that this node began to start.", labelApp, labelKind)
	m.failures = vec(nameStartFailures, "Starts on this node that failed.", labelApp)
	m.stops = vec(nameStops, "Instances on this node that ended as they were told to.", labelApp)
	m.exits = vec(nameExits, "Instances on this node that ended by themselves.", labelApp)
	m.failovers = vec(nameFailovers, "Apps that this node took from an owner that had ended.", labelApp)
	m.takeovers = vec(nameTakeovers, "Apps that this node took from a live owner, who gave way.", labelApp)
	m.fences = one(nameFences, "Sessions that this node gave up, killing its apps.")
	m.certificates = vec(nameCertificates, "Deaths of nodes that were proved: by a warden (heard), by this node after the lease, or by this node looking at processes of its host.", labelBy)
	m.suspicions = one(nameSuspicions, "Nodes that this node reported as suspected.")
	m.refused = vec(nameRefused, "Connections, subjects and commands that this node refused, by reason.", labelReason)
	m.renewals = vec(nameRenewals, "Attempts to renew the lease.", labelOutcome)
	m.renewal = prometheus.NewHistogram(prometheus.HistogramOpts{
		Name: nameRenewalSeconds, Help: "How long renewals took that were acknowledged.",
		Buckets: []float64{.001, .0025, .005, .01, .025, .05, .1, .2, .4, 1, 2.5},
	})
	info := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: nameBuildInfo, Help: "1, labelled with what runs here.",
		ConstLabels: prometheus.Labels{labelVersion: b.Version, labelCluster: b.Cluster, labelNode: string(b.Node)},
	})
	info.Set(1)
	m.registry.MustRegister(m.renewal, info, snapshot{source},
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	for _, by := range []string{byWarden, byLease, bySameHost} {
		m.certificates.WithLabelValues(by)
	}
	return m
}

// How the death of a node was proved.
const (
	byWarden   = "warden"
	byLease    = "lease"
	bySameHost = "same_host"
)

// Know sets the alarm of an app to 0: monitoring can't watch a metric that does not exist.
func (m *Metrics) Know(app policy.App) { m.doubles.WithLabelValues(string(app)) }

// KnowRefusal sets the counter of a reason to 0.
func (m *Metrics) KnowRefusal(reason string) { m.refused.WithLabelValues(reason) }

// Refused counts a refusal by its reason.
func (m *Metrics) Refused(reason string) { m.refused.WithLabelValues(reason).Inc() }

// Handler serves the metrics.
func (m *Metrics) Handler() http.Handler {
	return promhttp.HandlerFor(m.registry, promhttp.HandlerOpts{Registry: m.registry, MaxRequestsInFlight: 4})
}

// Noted counts an event.
func (m *Metrics) Noted(e audit.Event) {
	app := string(e.App)
	switch e.Type {
	case audit.DoubleOwner:
		m.doubles.WithLabelValues(app).Inc()
	case audit.Claimed:
		m.claims.WithLabelValues(app, claimKind(machine.Op(e.Op))).Inc()
	case audit.AppStarting:
		m.starts.WithLabelValues(app, e.Detail).Inc()
	case audit.AppStartFailed:
		m.failures.WithLabelValues(app).Inc()
	case audit.AppStopped:
		m.stops.WithLabelValues(app).Inc()
	case audit.AppExited:
		m.exits.WithLabelValues(app).Inc()
	case audit.Failover:
		m.failovers.WithLabelValues(app).Inc()
	case audit.Takeover:
		m.takeovers.WithLabelValues(app).Inc()
	case audit.Fenced:
		m.fences.Inc()
	case audit.NodeSuspect:
		m.suspicions.Inc()
	case audit.Certified:
		m.certificates.WithLabelValues(bySameHost).Inc()
	case audit.NodeDown:
		if machine.Op(e.Op) == machine.OpExpire {
			m.certificates.WithLabelValues(byLease).Inc()
		}
	}
}

func claimKind(op machine.Op) string {
	if op == machine.OpReassert {
		return "reassert"
	}
	return "claim"
}

// Wrote counts the outcome of a write.
func (m *Metrics) Wrote(op machine.Op, outcome policy.Outcome, took time.Duration) {
	if op != machine.OpRenew {
		return
	}
	m.renewals.WithLabelValues(outcome.String()).Inc()
	if outcome == policy.OutcomeOK {
		m.renewal.Observe(took.Seconds())
	}
}

// Heard counts a warden's certificate.
func (m *Metrics) Heard(machine.Certified) { m.certificates.WithLabelValues(byWarden).Inc() }
