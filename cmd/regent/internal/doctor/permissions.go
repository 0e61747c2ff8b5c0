package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/policy/node"
)

const hintUnreachable = "check that this machine reaches the server, then run the command again"

// Permissions checks that an external NATS grants every right that a node needs. The node's name may be
// empty. The checks have no effect on the cluster. Nobody else may use nc meanwhile.
func Permissions(ctx context.Context, nc *nats.Conn, self node.Name, cluster bus.Cluster, need cred.Permissions) Check {
	const name = "permissions"
	var missing []string
	rights := map[string][]string{"publish": need.Publish, "subscribe": need.Subscribe}
	for _, action := range []string{"publish", "subscribe"} {
		for _, right := range rights[action] {
			var refused []string
			subjects := testSubjects(action, right, self, cluster)
			for _, subject := range subjects {
				if err := try(ctx, nc, action, subject); errors.Is(err, nats.ErrPermissionViolation) {
					refused = append(refused, subject)
				} else if err != nil {
					return failed(name, hintUnreachable, "can't test the rights: %v", err)
				}
			}
			if len(refused) == len(subjects) {
				missing = append(missing, action+" "+right)
			} else if len(refused) > 0 {
				missing = append(missing, fmt.Sprintf("%s %s (refused: %s)", action, right, strings.Join(refused, ", ")))
			}
		}
	}
	if len(missing) == 0 {
		return ok(name, "this login has all rights that a node needs: %d to publish, %d to subscribe", len(need.Publish), len(need.Subscribe))
	}
	const hint = "grant these rights to this user in the server's configuration. With nsc, use \"nsc edit user\". For all rights, see docs/nats.md"
	return failed(name, hint, "a node lacks: %s", strings.Join(missing, ", "))
}

// testSubjects returns harmless subjects with which to test a permission.
func testSubjects(action, right string, self node.Name, cluster bus.Cluster) []string {
	subjects := []string{right}
	if prefix := "regent." + string(cluster) + "."; right == prefix+">" {
		// An administrator may have split this wildcard into narrower permissions.
		who := node.Token(string(cmp.Or(self, "doctor")))
		subjects = []string{"hb.*", "cert.*", "api." + who + ".*", "node." + who + ".>", "kv.>"}
		if action == "publish" {
			unused := "." + who + ".doctor.doctor" // longer than any subject that a node listens to
			subjects = []string{"hb" + unused, "cert" + unused, "api" + unused, "node" + unused, "event" + unused}
		}
		for i := range subjects {
			subjects[i] = prefix + subjects[i]
		}
	} else if action == "publish" {
		subjects[0] = strings.NewReplacer("*", "doctor", ">", "doctor").Replace(right)
	}
	return subjects
}

// try publishes or subscribes once, and returns the error with which the server answers.
func try(ctx context.Context, nc *nats.Conn, action, subject string) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	before := nc.LastError()
	if action == "subscribe" {
		_, err = nc.Subscribe(subject, func(*nats.Msg) {})
	} else {
		// This message is harmless: it is an incomplete request, or a write to the wrong stream.
		err = nc.PublishMsg(&nats.Msg{Subject: subject, Data: []byte("{}"), Header: nats.Header{nats.ExpectedStreamHdr: {"doctor"}}})
	}
	if err != nil {
		return err
	}
	// A permission error arrives before the answer to the flush.
	if err := nc.FlushWithContext(ctx); err != nil {
		return err
	}
	if nc.LastError() != before {
		return nc.LastError()
	}
	return nil
}
