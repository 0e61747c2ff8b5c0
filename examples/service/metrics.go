package main

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/regent/regent"
)

var (
	ready   = prometheus.NewDesc("service_ready", "1 if this peer could take over.", nil, nil)
	quorum  = prometheus.NewDesc("service_quorum", "1 if the cluster can store its records.", nil, nil)
	owned   = prometheus.NewDesc("service_function_owned", "1 if this peer has the function.", []string{"function"}, nil)
	epoch   = prometheus.NewDesc("service_function_epoch", "Grows with each new owner.", []string{"function"}, nil)
	failure = prometheus.NewDesc("service_function_failure_timestamp_seconds", "The time of the last result, if that is a failure.", []string{"function"}, nil)
)

// metrics reads the state at each scrape.
func metrics(c *regent.Cluster) http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.CollectorFunc(func(out chan<- prometheus.Metric) {
		gauge := func(d *prometheus.Desc, value float64, labels ...string) {
			out <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
		}
		s := c.State()
		gauge(ready, oneIf(s.Ready))
		gauge(quorum, oneIf(s.Quorum))
		for name, f := range s.Functions {
			gauge(owned, oneIf(f.Owner == c.Self), name)
			gauge(epoch, float64(f.Epoch), name)
			failedAt := 0.0
			if f.Err != nil {
				failedAt = float64(f.Ended.Unix())
			}
			gauge(failure, failedAt, name)
		}
	}))
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
}

func oneIf(is bool) float64 {
	if is {
		return 1
	}
	return 0
}
