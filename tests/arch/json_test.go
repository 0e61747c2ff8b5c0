package arch

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/regent/regent/tests/kit/frozen"
)

// messages says where the source defines each piece of JSON: in a type, or in the one struct with JSON tags inside
// a function. The names on the left are frozen. If you move or rename a Go type, edit the right side.
var messages = map[string]string{
	"subject cert":           "bus death",
	"subject digest":         "bus digest",
	"subject hb":             "bus versionedHeartbeat",
	"subject hb, its sender": "bus decodeHeartbeat()",
	"subject notifier":       "bus Notifier",
	"subject ping, reply":    "bus pong",
	"subject pulse":          "bus versionedPulse",
	"subject singleton":      "bus hello",
	"subject voters":         "manager/internal/node/roster Question",
	"subject voters, reply":  "manager/internal/node/roster Answer",

	"request":                       "bus/service Request",
	"request, header Regent-For":    "bus/service Asker",
	"reply with an error":           "bus/service Error",
	"reply to config":               "bus/service ConfigReply",
	"reply to cookie":               "policy/access Cookies",
	"reply to file":                 "bus/service sealedReply",
	"request file, sealed":          "policy/applying Request",
	"reply to file, sealed":         "policy/applying Answer",
	"reply to login":                "bus/service LoginReply",
	"reply to logs":                 "policy LogPage",
	"reply to recover":              "policy/voters Recovery",
	"reply to reload":               "bus/service ReloadReply",
	"reply to status":               "policy/status Document",
	"reply to status with examine":  "policy/checkup Machine",
	"reply to status with aside":    "bus/service AsideReply",
	"reply to status with history":  "policy/audit Page",
	"reply to status with page":     "bus/service PageReply",
	"reply to the step inspect":     "policy/standby/rehearsal Inspection",
	"reply to the step connect":     "policy/standby/rehearsal Connections",
	"reply to voters":               "policy/voters Report",
	"function exec":                 "manager execRequest",
	"function exec, reply":          "manager/internal/app/osproc Finished",
	"function inbox, reply's entry": "bus/proc InboxEntry",

	"record, its version":              "kv checkVersion()",
	"record app":                       "kv storedApp",
	"record app, as the demo reads":    "cmd/regent/internal/demo record",
	"record config":                    "policy SpecRecord",
	"record config with groups":        "kv versionedSpec",
	"record data":                      "policy/appdata Record",
	"file .regent-stamp":               "policy/appdata File",
	"record job":                       "policy/job Record",
	"record identity":                  "kv identityRecord",
	"record logins":                    "kv loginsRecord",
	"record name":                      "kv GlobalName",
	"record node":                      "policy SessionRecord",
	"record incidents":                 "policy/audit/incident Book",
	"record notify":                    "policy/audit/notice Cursor",
	"record permit":                    "policy PermitRecord",
	"record run, drain, pause, forget": "policy Order",
	"record settings":                  "policy/standby Settings",
	"record standby":                   "policy/standby Record",
	"record term":                      "kv termRecord",
	"record singleton":                 "policy/candidate Record",
	"record singleton, forgotten":      "kv forgotten",
	"record singleton, missing":        "policy/candidate Missing",
	"record voters":                    "policy/voters Roster",

	"copy of an app, request":       "manager/internal/storage request",
	"copy of an app, offer":         "manager/internal/storage offer",
	"copy of an app, choice":        "manager/internal/storage choice",
	"backup of an app":              "manager/internal/storage delivery",
	"copy of an app, wish":          "manager/internal/storage/dircopy Wish",
	"copy of an app, verdict":       "manager/internal/storage/dircopy Verdict",
	"copy of a directory, question": "manager/internal/storage/dircopy question",
	"copy of a directory, summary":  "manager/internal/storage/dircopy summary",
	"copy of a directory, journal":  "manager/internal/storage/dircopy journal",

	"start of an instance": "manager/internal/app/run Start",
	"event":                "policy/audit Event",
	"file of an outage":    "policy/audit/incident Outage",
	"notification":         "policy/audit/notice Notice",

	"regent apply":            "cmd/regent applyResult",
	"regent apps":             "policy/status AppList",
	"regent aside":            "cmd/regent asideList",
	"regent backup":           "cmd/regent backup",
	"regent config apply":     "cmd/regent applyConfig()",
	"regent config check":     "cmd/regent configCheck",
	"regent config show":      "cmd/regent printConfig()",
	"regent cookie logins":    "cmd/regent listLogins()",
	"regent cookie show":      "cmd/regent newCookieShow()",
	"regent doctor":           "cmd/regent/internal/doctor Report",
	"regent logs":             "cmd/regent logPrinter()",
	"regent node, app output": "cmd/regent appOutputPrinter()",
	"regent nodes":            "policy/status NodeList",
	"regent plan":             "policy/explain Plan",
	"regent rehearse":         "policy/standby/rehearsal Report",
	"regent status --check":   "cmd/regent checkStatus()",
	"regent verify":           "cmd/regent verifyResult()",
	"regent version":          "cmd/regent version",
	"regent why":              "policy/explain Why",

	"file of a running node": "cmd/regent/internal/nodefile File",
	"file of the cookies":    "manager/internal/node/keys cookieFile",
	"file of the demo's app": "cmd/regent/internal/demo entry",
	"file of the server":     "embedded marker",
	"file of the state":      "manager/internal/node/datadir stateDoc",
	"file of a unit's note":  "policy/appdata/leaving Note",

	"warden of a candidate, input":  "manager/singleton/foreground message",
	"warden of a candidate, output": "manager/singleton/foreground report",
	"warden of a node, input":       "manager/internal/fence/warden update",

	"from NATS, account":  "cmd/regent/internal/doctor userOf()",
	"from NATS, consumer": "manager/internal/node/keys consumerRequest",
	"from NATS, query":    "manager/internal/node/keys apiQuery",
	"from NATS, reply":    "manager/internal/node/keys apiReply",
	"from NATS, greeting": "embedded readName()",
	"from NATS, sender":   "bus/service identifySender()",
}

// encodings describes the types whose JSON does not follow from their definition. The words on the right are frozen.
var encodings = map[string]string{
	"encoding/json RawMessage":                            "any",
	"github.com/nats-io/nats.go/jetstream ConsumerConfig": "any",
	"net/netip AddrPort":                                  "address and port as text",
	"syscall Signal":                                      "int",
	"time Duration":                                       "nanoseconds",
	"time Time":                                           "time",
	"policy Duration":                                     "duration as text",
	"policy Time":                                         "time in milliseconds or null",
	"policy Timeout":                                      "milliseconds or null",
	"policy VersionField":                                 "int",
}

// Every JSON field of the program: in records, messages, files and the output of commands.
func TestFrozenJSON(t *testing.T) {
	r := loaded(t)
	var product []file
	for _, f := range r.files {
		if !f.test && folderOf(f.pkg) != nil && f.pkg != "manager/internal/resource/compose" { // that JSON is Docker's
			product = append(product, f)
		}
	}
	s := newShapes(product)
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(messages)) {
		for _, field := range s.message(messages[name]) {
			lines = append(lines, name+": "+field)
		}
	}
	for _, problem := range s.problems {
		t.Errorf("%s (see tests/arch/json_test.go)", problem)
	}
	if t.Failed() {
		return // the list is incomplete, so more errors would only mislead
	}
	for _, field := range s.unused() {
		t.Errorf("%s: this JSON field is in no message. Add its message to tests/arch/json_test.go", r.fset.Position(field.Pos()))
	}
	frozen.Check(t, "json.txt", lines)
}

func TestOnlyAChangeOfTheJSONChangesAFrozenField(t *testing.T) {
	const tags = "type M struct{ A []Inner 'json:\"a,omitempty\"' }; "
	fieldsOf := func(sources ...string) []string {
		var files []file
		for i, src := range sources {
			pkg := string(rune('p' + i))
			f, err := parser.ParseFile(token.NewFileSet(), "", "package "+pkg+"; "+strings.ReplaceAll(src, "'", "`"), 0)
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, file{pkg: pkg, ast: f})
		}
		s := newShapes(files)
		return append(s.message("p M"), s.problems...)
	}
	want := []string{"a,omitempty list of object", "a[].n uint64"}
	for _, c := range []struct {
		change  string
		sources []string
		same    bool
	}{
		{"none", []string{tags + `type Inner struct{ N uint64 'json:"n"' }`}, true},
		{"other Go names", []string{tags + `type Inner struct{ Count count 'json:"n"' }; type count uint64`}, true},
		{"a move", []string{`import "` + module + `/q"; ` + tags + `type Inner = q.Moved`, `type Moved struct{ N uint64 'json:"n"' }`}, true},
		{"an embedded struct", []string{tags + `type Inner struct{ part }; type part struct{ N uint64 'json:"n"' }`}, true},
		{"a hidden field", []string{tags + `type Inner struct{ part; N uint64 'json:"n"' }; type part struct{ N string 'json:"n"' }`}, true},
		{"another name", []string{tags + `type Inner struct{ N uint64 'json:"m"' }`}, false},
		{"another type", []string{tags + `type Inner struct{ N count 'json:"n"' }; type count string`}, false},
		{"null", []string{tags + `type Inner struct{ N *uint64 'json:"n"' }`}, false},
		{"omitempty", []string{tags + `type Inner struct{ N uint64 'json:"n,omitempty"' }`}, false},
		{"an unexported field", []string{tags + `type Inner struct{ n uint64 'json:"n"' }`}, false},
		{"an encoder", []string{tags + `type Inner struct{ N count 'json:"n"' }; type count uint64; func (count) MarshalText()`}, false},
	} {
		if got := fieldsOf(c.sources...); slices.Equal(got, want) != c.same {
			t.Errorf("%s: the fields are %q, and were %q", c.change, got, want)
		}
	}
}

// shapes finds out which JSON a Go type has. It reads only the syntax, so it is quick and sees the files of all systems.
type shapes struct {
	files    []file
	declared map[string]expression // by package and name, as in messages
	encodes  map[string]bool       // the type has a method that encodes it
	used     map[*ast.Field]bool
	problems []string
}

// expression is a type as a file writes it.
type expression struct {
	ast.Expr
	in *file
}

func newShapes(files []file) *shapes {
	s := &shapes{files: files, declared: map[string]expression{}, encodes: map[string]bool{}, used: map[*ast.Field]bool{}}
	for i, f := range files {
		for _, decl := range f.ast.Decls {
			switch decl := decl.(type) {
			case *ast.GenDecl:
				for _, spec := range decl.Specs {
					if spec, ok := spec.(*ast.TypeSpec); ok {
						s.declared[f.pkg+" "+spec.Name.Name] = expression{spec.Type, &files[i]}
					}
				}
			case *ast.FuncDecl:
				name := decl.Name.Name
				if decl.Recv != nil && (name == "MarshalJSON" || name == "MarshalText") {
					s.encodes[f.pkg+" "+strings.TrimPrefix(types.ExprString(decl.Recv.List[0].Type), "*")] = true
				}
				ast.Inspect(decl, func(n ast.Node) bool {
					if object, ok := n.(*ast.StructType); ok && slices.ContainsFunc(object.Fields.List, tagged) {
						s.declared[f.pkg+" "+name+"()"] = expression{object, &files[i]}
						return false
					}
					return true
				})
			}
		}
	}
	return s
}

func tagOf(f *ast.Field) string {
	if f.Tag == nil {
		return ""
	}
	tags, _ := strconv.Unquote(f.Tag.Value) // the parser has accepted it
	return reflect.StructTag(tags).Get("json")
}

func tagged(f *ast.Field) bool { return tagOf(f) != "" && tagOf(f) != "-" }

// unused returns the fields that have a JSON tag, and are part of no message so far.
func (s *shapes) unused() (fields []*ast.Field) {
	for _, f := range s.files {
		for n := range ast.Preorder(f.ast) {
			if field, ok := n.(*ast.Field); ok && tagged(field) && !s.used[field] {
				fields = append(fields, field)
			}
		}
	}
	return fields
}

// message returns one line for each field of a message, with its path, its options and its type.
func (s *shapes) message(source string) []string {
	e, ok := s.declared[source]
	if !ok {
		s.problems = append(s.problems, fmt.Sprintf("messages names %q, which the source does not have", source))
		return nil
	}
	_, lines := s.describe(e, "")
	return lines
}

// describe returns the JSON type of the value at a path, and the lines of all fields inside of that value.
func (s *shapes) describe(e expression, at string) (kind string, lines []string) {
	e, word := s.resolve(e)
	inner := func(x ast.Expr, step string) string {
		kind, lines = s.describe(expression{x, e.in}, at+step)
		return kind
	}
	switch x := e.Expr.(type) {
	case *ast.StarExpr:
		kind = inner(x.X, "") + " or null"
	case *ast.MapType:
		kind = "map of " + inner(x.Value, "{}")
	case *ast.ArrayType:
		if kind = "list of " + inner(x.Elt, "[]"); kind == "list of byte" && x.Len == nil {
			kind = "base64"
		}
	case *ast.StructType:
		kind = "object"
		for _, m := range s.members(e) {
			name := strings.TrimPrefix(at+"."+m.name, ".")
			kind, inside := s.describe(m.expression, name)
			lines = append(append(lines, name+m.options+" "+kind), inside...)
		}
	default:
		kind = word
	}
	return kind, lines
}

// resolve follows the names of types to a definition. A type without parts has only a word for its JSON.
func (s *shapes) resolve(e expression) (_ expression, word string) {
	var name string
	switch x := e.Expr.(type) {
	case *ast.Ident:
		if name = e.in.pkg + " " + x.Name; types.Universe.Lookup(x.Name) != nil {
			return expression{}, x.Name
		}
	case *ast.SelectorExpr:
		for i, imported := range e.in.imports() {
			if as := e.in.ast.Imports[i].Name; as == nil && path.Base(imported) == types.ExprString(x.X) || as.String() == types.ExprString(x.X) {
				name = strings.TrimPrefix(imported, module+"/") + " " + x.Sel.Name
			}
		}
	case *ast.InterfaceType:
		return expression{}, "any"
	default:
		return e, ""
	}
	if word, ok := encodings[name]; ok {
		return expression{}, word
	}
	definition, ok := s.declared[name]
	if ok {
		definition, word = s.resolve(definition)
	}
	// Our structs encode themselves only to keep the fields of newer versions.
	if _, object := definition.Expr.(*ast.StructType); !ok || s.encodes[name] && !object {
		s.problems = append(s.problems, fmt.Sprintf("encodings does not say which JSON the type %q has", name))
	}
	return definition, word
}

// member is one field of a JSON object.
type member struct {
	name, options string
	expression
}

// members returns the fields of a struct. As in encoding/json, they hide the fields of embedded structs.
func (s *shapes) members(e expression) []member {
	var own, embedded []member
	for _, f := range e.Expr.(*ast.StructType).Fields.List {
		s.used[f] = true
		tag, names, value := tagOf(f), f.Names, expression{f.Type, e.in}
		name, _, _ := strings.Cut(tag, ",")
		if tag == "-" {
			continue
		}
		if names == nil {
			text := types.ExprString(f.Type)
			names = []*ast.Ident{{Name: text[strings.LastIndexAny(text, "*.")+1:]}}
			part := value
			if pointer, ok := f.Type.(*ast.StarExpr); ok {
				part.Expr = pointer.X
			}
			part, _ = s.resolve(part)
			if _, object := part.Expr.(*ast.StructType); object && name == "" {
				embedded = append(embedded, s.members(part)...)
				continue
			}
		}
		for _, goName := range names {
			if goName.IsExported() {
				own = append(own, member{cmp.Or(name, goName.Name), tag[len(name):], value})
			}
		}
	}
	return append(own, slices.DeleteFunc(embedded, func(m member) bool {
		return slices.ContainsFunc(own, func(o member) bool { return o.name == m.name })
	})...)
}
