package cred

import "cmp"

// Permissions are the subjects that a user may publish and subscribe to.
type Permissions struct {
	Publish, PublishDeny, Subscribe []string
}

// Least returns the smallest permissions on an external NATS with which nodes, wardens and all
// commands work. A user with these permissions can do everything in the cluster. apiPrefix is the
// JetStream prefix, inbox the prefix of the user's inboxes; "" means the usual one.
func Least(cluster, apiPrefix, inbox string) Permissions {
	api, inbox := cmp.Or(apiPrefix, usualAPI), cmp.Or(inbox, "_INBOX")
	bucket, subjects := "regent_"+cluster, "regent."+cluster
	events, stream := bucket+"_events", "KV_"+bucket
	put := "$KV." + bucket + ".>"
	if apiPrefix != "" {
		put = api + "." + put
	}
	p := Permissions{
		Publish: []string{
			subjects + ".>", put, "_INBOX.>",
			api + ".STREAM.CREATE." + stream, api + ".STREAM.INFO." + stream, api + ".STREAM.MSG.GET." + stream,
			api + ".STREAM.CREATE." + events, api + ".STREAM.INFO." + events, api + ".STREAM.MSG.GET." + events,
			"$SRV.INFO.regent", "$SYS.REQ.USER.INFO",
		},
		PublishDeny: []string{republishedIn(cluster)},
		Subscribe:   []string{subjects + ".>", inbox + ".>"},
	}
	for _, verb := range []string{"PING", "INFO", "STATS"} {
		p.Subscribe = append(p.Subscribe, "$SRV."+verb, "$SRV."+verb+".regent", "$SRV."+verb+".regent.*")
	}
	return p
}
