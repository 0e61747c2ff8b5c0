// Package web shows a node over HTTP: /metrics for Prometheus, /healthz and /readyz for the system
// that supervises the node. It changes nothing and shows no secret.
//
// [Metrics] counts events and the outcomes of writes as they happen ([Metrics.Noted],
// [Metrics.Wrote], [Metrics.Heard]). Current values are read from a [Source] at each request. Each
// node shows only what it has done and seen itself.
//
// The names of all metrics are in names.go. docs/operations.md explains them.
package web
