package doctor

import (
	"context"
	"errors"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// This file checks what "regent run" needs.

// IsPeer reports whether a node is the voter inside a "regent run --peers".
func IsPeer(n node.Name) bool { return trouble.IsPeer(n) }

// Singletons checks the names of "regent run".
func Singletons(d *status.Document) (checks []Check) {
	for _, a := range d.Singletons {
		name := "singleton " + string(a.Name)
		alone := status.Document{Quorum: d.Quorum, Zone: d.Zone, Apps: []status.App{a}}
		own := explain.Troubles(&alone).Where(func(t trouble.Trouble) bool { return t.App == a.Name })
		for _, c := range checksOf(own) {
			c.Name = name
			checks = append(checks, c)
		}
		if a.State == status.AppRunning && own.AllWell() {
			checks = append(checks, ok(name, "runs on %s, with %s", a.Node, status.Counted(len(a.Nodes)-1, "standby")))
		}
	}
	return checks
}

// DeniedRecord returns the subject of a singleton's record if the login may not write it, and else "". It changes nothing.
func DeniedRecord(ctx context.Context, nc *nats.Conn, cluster bus.Cluster, apiPrefix string, name policy.App) string {
	subject := keySubject(cluster, apiPrefix, "singleton."+node.Token(string(name)))
	if denied(ctx, nc, "publish", subject) {
		return subject
	}
	return ""
}

func keySubject(cluster bus.Cluster, apiPrefix, key string) string {
	return strings.TrimPrefix(apiPrefix+".$KV.regent_"+string(cluster)+"."+key, ".")
}

func denied(ctx context.Context, nc *nats.Conn, action, subject string) bool {
	err := try(ctx, nc, action, subject)
	return errors.Is(err, nats.ErrPermissionViolation) && strings.Contains(err.Error(), `"`+subject+`"`)
}

// CandidatePermissions is Permissions for a cluster without nodes. A login may be meant for only some of the singletons.
func CandidatePermissions(ctx context.Context, nc *nats.Conn, apiPrefix string, d *status.Document) Check {
	const name, hint = "permissions", "grant the permissions for one worker that docs/nats.md lists"
	cluster, prefix := bus.Cluster(d.Cluster), "regent."+d.Cluster+"."
	var allowed, missing []string
	need := func(action string, subjects ...string) {
		for _, subject := range subjects {
			if denied(ctx, nc, action, subject) {
				missing = append(missing, action+" "+subject)
			}
		}
	}
	for _, a := range d.Singletons {
		if key := "singleton." + node.Token(string(a.Name)); DeniedRecord(ctx, nc, cluster, apiPrefix, a.Name) == "" {
			allowed = append(allowed, string(a.Name))
			need("publish", prefix+key)
			need("subscribe", prefix+key, prefix+"kv."+key)
			if a.Job != nil {
				need("publish", keySubject(cluster, apiPrefix, key+".job"))
			}
		}
	}
	need("publish", keySubject(cluster, apiPrefix, "identity"), keySubject(cluster, apiPrefix, "term"), prefix+"event.doctor.doctor.doctor")
	switch {
	case len(missing) > 0:
		return failed(name, hint, "this login lacks: %s", strings.Join(missing, ", "))
	case len(d.Singletons) == 0:
		return skipped(name, "nothing has run yet")
	case len(allowed) == 0:
		return warning(name, hint, "this login may run none of the singletons that have run so far")
	case len(allowed) == len(d.Singletons):
		return ok(name, "this login may run every singleton in the status")
	}
	return ok(name, "this login may run %s", strings.Join(allowed, ", "))
}
