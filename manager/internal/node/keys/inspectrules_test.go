package keys

import (
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/policy/access"
)

func TestConsumerOfAViewerOnlyReadsOpenRecords(t *testing.T) {
	viewer := inspector{access.Viewer, "c"}
	for config, want := range map[string]string{
		`"filter_subject":"$KV.regent_c.app.web"`:                                 "",
		`"filter_subject":"$KV.regent_c.>","headers_only":true`:                   "",
		`"deliver_subject":"regent.c.inspect.viewer.inbox.x","flow_control":true`: "",
		`"durable_name":"d","num_replicas":3,"ack_policy":"explicit"`:             "",
		`"filter_subject":"$KV.regent_c.handover.web"`:                            "role admin",
		`"filter_subject":"$KV.regent_c.*.web"`:                                   "role admin",
		`"filter_subjects":["$KV.regent_c.app.web","$KV.regent_c.config"]`:        "role admin",
		`"filter_subject":">"`:                                                    "role admin",
		`"deliver_subject":"$KV.regent_c.app.web"`:                                "--inbox-prefix regent.c.inspect.viewer.inbox",
		`"deliver_subject":"regent.c.inspect.admin.inbox.x"`:                      "--inbox-prefix",
		`"deliver_subject":"regent.c.inspect.viewer.inbox.x y"`:                   "--inbox-prefix",
		`"name":[]`: "malformed",
	} {
		r, err := viewer.consumer("KV_regent_c", "n", []byte(`{"stream_name":"other","config":{`+config+`}}`))
		if want != "" {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s: got %v, want %q", config, err, want)
			}
			continue
		}
		c := r.Config
		filters := slices.DeleteFunc(append(c.FilterSubjects, c.FilterSubject), func(s string) bool { return s == "" })
		hidden := len(filters) == 0 || slices.ContainsFunc(filters, func(s string) bool { return !viewer.seesRecords(s) })
		if err != nil || hidden && !c.HeadersOnly || r.Stream != "KV_regent_c" || c.Durable != "" || c.Replicas != 1 || !c.MemoryStorage || c.FlowControl || c.InactiveThreshold == 0 {
			t.Errorf("%s: %+v, %v", config, r, err)
		}
	}
}

func TestPullIsAnsweredOnlyInTheInboxOfItsRole(t *testing.T) {
	for reply, want := range map[string]bool{
		"regent.c.inspect.viewer.inbox.x": true, "regent.c.inspect.admin.inbox.x": false, "regent.c.inspect.viewer.inbox.>": false,
		"regent.c.inspect.viewer.inboxes.x": false, "$KV.regent_c.app.web": false, "_INBOX.x": false, "_R_.x": false,
	} {
		if got := (inspector{access.Viewer, "c"}).mayGetAnswer("CONSUMER.MSG.NEXT.s.n", reply); got != want {
			t.Errorf("%s: %t", reply, got)
		}
	}
}
