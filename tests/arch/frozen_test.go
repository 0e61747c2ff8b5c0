package arch

import (
	"fmt"
	"go/ast"
	"go/types"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/tests/frozen"
)

// Every JSON field of the program: in records, messages, files and the output of commands. If you only rename a Go type, edit the file.
func TestFrozenJSON(t *testing.T) {
	var fields []string
	for _, f := range loaded(t).files {
		if f.test || folderOf(f.pkg) == nil {
			continue
		}
		typeName := "-"
		ast.Inspect(f.ast, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				typeName = n.Name.Name + "()"
			case *ast.TypeSpec:
				typeName = n.Name.Name
			case *ast.Field:
				if n.Tag != nil {
					if tag := reflect.StructTag(strings.Trim(n.Tag.Value, "`")).Get("json"); tag != "" && tag != "-" {
						fields = append(fields, fmt.Sprintf("%s %s: %s %s", f.pkg, typeName, tag, types.ExprString(n.Type)))
					}
				}
			}
			return true
		})
	}
	frozen.Check(t, "json.txt", fields)
}

// The words that scripts compare with.
func TestFrozenValues(t *testing.T) {
	var values []string
	for pkg, names := range map[string]string{
		"policy":         "StartType RestartType Proof OrderVerb FileState",
		"policy/access":  "Role",
		"policy/audit":   "EventType FindingKind",
		"policy/machine": "RefusalKind",
		"policy/status":  "AppState NodeState Cause Standing Fate Mode ExitKind",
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
		read(t, "policy/notice/notice.go")+read(t, "manager/notify/receiver.go")+read(t, "cmd/regent/notify.go"), -1) {
		values = append(values, "notify: "+m[1]+m[2])
	}
	for _, verb := range constants(t, "bus/service", "", "Verb") {
		values = append(values, "verb: "+verb)
	}
	for name, code := range constants(t, "cmd/regent", "", "exit") {
		values = append(values, name+": "+code)
	}
	for _, m := range regexp.MustCompile(`"(REGENT_\w+)":`).FindAllStringSubmatch(read(t, "manager/run/osproc/environment.go"), -1) {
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
