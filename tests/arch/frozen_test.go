package arch

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/tests/kit/frozen"
)

// The words that scripts compare with.
func TestFrozenValues(t *testing.T) {
	var values []string
	for pkg, names := range map[string]string{
		"policy":         "StartType RestartType Proof OrderVerb FileState",
		"policy/access":  "Role",
		"policy/audit":   "EventType FindingKind",
		"policy/machine": "RefusalKind",
		"policy/status":  "AppState NodeState Cause Standing Mode ExitKind",
		"policy/explain": "Fate",

		"policy/trouble": "Kind Level",
	} {
		for name := range strings.FieldsSeq(names) {
			found := valuesOf(constants(t, pkg, name, ""))
			if len(found) == 0 {
				t.Errorf("%s has no constants of the type %s", pkg, name)
			}
			for _, value := range found {
				values = append(values, name+": "+value)
			}
		}
	}
	for _, m := range regexp.MustCompile(`audit\.EventType = "(\w+)"|"(REGENT_(?:EVENT_\w+|WEBHOOK))`).FindAllStringSubmatch(
		read(t, "policy/audit/notice/notice.go")+read(t, "manager/notify/receiver.go")+read(t, "cmd/regent/notify.go"), -1) {
		values = append(values, "notify: "+m[1]+m[2])
	}
	for _, verb := range constants(t, "bus/service", "", "Verb") {
		values = append(values, "verb: "+verb)
	}
	for name, code := range constants(t, "cmd/regent", "", "exit") {
		values = append(values, name+": "+code)
	}
	for _, m := range regexp.MustCompile(`"(REGENT_\w+)":`).FindAllStringSubmatch(read(t, "manager/internal/app/osproc/environment.go"), -1) {
		values = append(values, "variable: "+m[1])
	}
	frozen.Check(t, "values.txt", values)
}

func TestFrozenConfigurationKeys(t *testing.T) {
	frozen.Check(t, "configuration.txt", configurationKeys(t))
}

func TestListOfEventTypesIsComplete(t *testing.T) {
	for _, name := range constants(t, "policy/audit", "EventType", "") {
		if !slices.Contains(audit.EventTypes, audit.EventType(name)) {
			t.Errorf("audit.EventTypes lacks %s", name)
		}
	}
}
