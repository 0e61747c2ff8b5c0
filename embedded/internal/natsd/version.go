// Package natsd has all that regent knows about the private parts of nats-server: its unexported functions,
// variables and fields, its files, and the texts of its log. Use nothing here unless Check has returned nil.
//
// The linker checks only names. No check at run time can see what these functions take and return, or which locks they
// expect. So the package fits only the versions that it was tested with. docs/dev/nats-server.md says how to add one.
package natsd

import (
	"cmp"
	"fmt"
	"math/bits"
	"reflect"
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/server"
)

const module = "github.com/nats-io/nats-server/v2"

// Tested has the versions of nats-server that this package fits, the oldest first. Only a test changes it.
var Tested = []string{"2.15.3", "2.15.4"}

// fields has the type of each unexported field that this package uses.
var fields = map[string]string{
	"Server.listener":                          "net.Listener",
	"Server.routeListener":                     "net.Listener",
	"Server.routeResolver":                     "server.netResolver",
	"Server.mu":                                "sync.RWMutex",
	"Server.accRoutes":                         "map[string]map[string]*server.client",
	"Server.accRoutes.mu":                      "sync.RWMutex",
	"Server.accRoutes.nc":                      "net.Conn",
	"Server.accRoutes.rref":                    "uint8",
	"Server.js.mu":                             "sync.RWMutex",
	"Server.js.cluster":                        "*server.jetStreamCluster",
	"Server.js.cluster.streams":                "map[string]map[string]*server.streamAssignment",
	"Server.js.cluster.streams.Group":          "*server.raftGroup",
	"Server.js.cluster.streams.Group.Excluded": "[]string",
	"Account.mu":                               "sync.RWMutex",
	"Account.claimJWT":                         "string",
	"Account.expired":                          "atomic.Bool",
	"Account.incomplete":                       "bool",
	"Account.updated":                          "time.Time",
	"StoreMsg.msg":                             "[]uint8",
}

// Check returns an error if the program was built with a nats-server that is not known to fit. The go.mod
// of a program that embeds regent can select any newer version. It also refuses a processor on which the server can't run.
func Check() error { return cmp.Or(checkWordSize(bits.UintSize), check(server.VERSION, fields)) }

// With 32 bits, the server panics: it uses atomic operations on fields of its cluster that are not aligned.
func checkWordSize(size int) error {
	if size == 64 {
		return nil
	}
	return fmt.Errorf("this is a %d-bit program, but the NATS server of a voter needs 64 bits. The store was not touched. "+
		"Use a 64-bit system and program (arm64 or amd64), or make another machine the voter", size)
}

func check(version string, fields map[string]string) error {
	for path, want := range fields {
		if found := typeAt(path); slices.Contains(Tested, version) && fmt.Sprint(found) != want {
			version += " with a changed field " + path
		}
	}
	if slices.Contains(Tested, version) {
		return nil
	}
	return fmt.Errorf("this program was built with nats-server %s, but a voter works only with %s. The store was not touched. "+
		"Upgrade regent, or remove any replace line for nats-server from go.mod and run: go get %s@v%s",
		version, strings.Join(Tested, " or "), module, Tested[len(Tested)-1])
}

// typeAt returns the type of a field, or nil.
func typeAt(path string) reflect.Type {
	t := reflect.TypeFor[struct {
		Server   *server.Server
		Account  *server.Account
		StoreMsg *server.StoreMsg
	}]()
	for name := range strings.SplitSeq(path, ".") {
		if t = inside(t); t.Kind() != reflect.Struct {
			return nil
		}
		f, ok := t.FieldByName(name)
		if !ok {
			return nil
		}
		t = f.Type
	}
	return t
}

// inside returns the type that pointers and maps lead to.
func inside(t reflect.Type) reflect.Type {
	if load, ok := reflect.PointerTo(t).MethodByName("Load"); ok && t.PkgPath() == "sync/atomic" {
		t = load.Type.Out(0)
	}
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Map {
		t = t.Elem()
	}
	return t
}

// field returns a field of the struct that p points to. The result can be read and set, even if it is unexported.
func field(p reflect.Value, name string) reflect.Value {
	f := p.Elem().FieldByName(name)
	return reflect.NewAt(f.Type(), f.Addr().UnsafePointer()).Elem()
}
