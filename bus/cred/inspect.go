package cred

import (
	"time"

	"github.com/nats-io/jwt/v2"

	"github.com/regent/regent/policy/access"
)

// The nats CLI reads a bucket through a consumer, and whoever may create one can make the server publish to any subject.
// So these requests of people go to the nodes, which rewrite them. See manager/internal/node/keys/inspect.go.

// inspectionOf returns the start of the subjects for a role. An operator sees what a viewer sees.
func inspectionOf(r access.Role, cluster string) string {
	if r != access.Admin {
		r = access.Viewer
	}
	return "regent." + cluster + ".inspect." + string(r)
}

// InspectionInbox returns the inbox prefix with which a role gets the messages of consumers.
func InspectionInbox(r access.Role, cluster string) string {
	return inspectionOf(r, cluster) + ".inbox"
}

// inspectionSubjects returns what the nats CLI needs, beyond the subjects of regent's own commands.
func inspectionSubjects(r access.Role, cluster string) []sharedSubject {
	all := []sharedSubject{
		{subject: InspectionInbox(r, cluster) + ".>", kind: jwt.Stream},
		{subject: "regent." + cluster + ".hb.>", kind: jwt.Stream},
	}
	for _, subject := range []string{"INFO", "INFO.regent.*", "PING", "PING.regent", "STATS.regent", "STATS.regent.*"} {
		all = append(all, sharedSubject{subject: "$SRV." + subject, kind: jwt.Service, answers: jwt.ResponseTypeStream, window: 3 * time.Second})
	}
	calls := []string{"INFO", "STREAM.NAMES", "STREAM.LIST", "CONSUMER.CREATE.>", "CONSUMER.INFO.>", "CONSUMER.DELETE.>"}
	if r != access.Admin { // an admin asks the server itself
		calls = append(calls, "STREAM.MSG.GET.KV_regent_"+cluster)
	}
	for _, call := range calls {
		all = append(all, sharedSubject{subject: inspectionOf(r, cluster) + ".api." + call, local: "$JS." + RoleDomain + ".API." + call, kind: jwt.Service})
	}
	return all
}

// pulls are the requests for the next messages of a consumer. A service would give them a reply subject that no client may pass on to
// JetStream. So a role's account exports them as a stream, which keeps the person's own reply subject. The nodes must check that subject.
const pulls = "$JS." + RoleDomain + ".API.CONSUMER.MSG.NEXT.>"

// pullsOf returns where the pulls of a role arrive in the cluster's account.
func pullsOf(r access.Role, cluster string) string {
	return inspectionOf(r, cluster) + ".api.CONSUMER.MSG.NEXT.>"
}

// anyAck lets "nats stream view" acknowledge without an error. No account imports the subject, and these consumers need no acknowledgement.
const anyAck = "$JS.ACK.>"
