package support

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

// mark fills every text in v with a marker that has the text's path. So it also reaches keys that are added later.
func mark(v reflect.Value, path string) {
	switch t := v.Type(); t.Kind() {
	case reflect.String:
		v.SetString("http://host/?token=<" + path + ">")
	case reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		mark(v.Elem(), path)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(t, 2, 2))
		mark(v.Index(0), path)
		mark(v.Index(1), path)
	case reflect.Map:
		value := reflect.New(t.Elem()).Elem()
		mark(value, path)
		v.Set(reflect.MakeMap(t))
		v.SetMapIndex(reflect.Zero(t.Key()), value)
	case reflect.Struct:
		for f, value := range v.Fields() {
			if f.IsExported() {
				mark(value, strings.TrimPrefix(path+"."+f.Name, "."))
			}
		}
	}
}

func TestOnlyPublicKeysKeepTheirMarker(t *testing.T) {
	public := strings.Fields(`Rules Sync.Mandatory Sync.Optional Hosts Addresses.Client Addresses.Cluster Watchdog Servers Arbiter Cookies.File Cookies.Cluster
		Specs.App Specs.Groups Specs.Takeover Specs.StartPhases.Name Specs.StartPhases.Of Specs.OnCrashLoop Specs.Failback.Window Specs.Rules Specs.Together
		Apps.Name Apps.Unit Apps.FloatingIPs.Interface Apps.Mounts.Device Apps.Mounts.Path Apps.Mounts.Type Apps.Dir Apps.User Apps.Group Apps.Type Apps.Stop.Signal Apps.Included Apps.With Apps.Beside Apps.After
		NATS.CA NATS.Cert NATS.Key NATS.Creds NATS.NKey NATS.Domain NATS.InboxPrefix
		Apps.Compose Apps.VolumeDir Apps.Data Apps.Disposable Apps.Schedule.Cron Apps.Schedule.Zone Specs.Schedule.Cron Specs.Schedule.Zone
		Apps.Takeover Apps.Failback.Window Apps.OnCrashLoop Apps.StartPhases.Name Apps.StartPhases.Of
		Apps.Checks.Ready.TCP Apps.Checks.Health.TCP Apps.Checks.Eligible.TCP Apps.Checks.Ready.CAFile Apps.Checks.Health.CAFile Apps.Checks.Eligible.CAFile`)
	var c config.Config
	mark(reflect.ValueOf(&c).Elem(), "")
	var kept []string
	all := fmt.Sprintf("%s %#v %#v", Config(&c), Specs(c.Specs), filtered(c, publicSetting))
	for _, marker := range regexp.MustCompile(`token=(?:<|\\u003c)([\w.]+)`).FindAllStringSubmatch(all, -1) {
		kept = append(kept, marker[1])
	}
	slices.Sort(kept)
	slices.Sort(public)
	if kept = slices.Compact(kept); !slices.Equal(kept, public) {
		t.Errorf("the report has\n%v, want\n%v", kept, public)
	}
}

func TestNewKeysAreLeftOut(t *testing.T) {
	var app struct {
		Password string
		Typed    policy.Window
		Hook     []string
		Headers  map[string]string
	}
	mark(reflect.ValueOf(&app).Elem(), "")
	if got := fmt.Sprint(filtered(app, publicSetting)); strings.Contains(got, "token") {
		t.Error(got)
	}
}

func TestPublicConfigurationIsUnchanged(t *testing.T) {
	const file = `
servers: [n@a, n@b, n@c]
hosts: {a: 10.0.0.1}
sync: {optional: [n@b], timeout: 3s}
lease: 9s
permissions: {web: false}
distributed: [{app: web, nodes: [n@a, [n@b, n@c]]}, {app: db, nodes: [n@a, [n@b, n@c]]}]
apps:
  db: {command: [db], user: db, limits: {memory: 1GiB}, cleanup: [tidy], eligible: {http: "http://a:80"}}
  web: {unit: nginx.service, with: [db], floating_ip: 10.0.0.9/24, health: {tcp: ":80"}, stop: {timeout: 1m}}
  cache: {command: [cache], nodes: [n@a], freeze: 5m}
`
	c, err := config.Load(func(string) ([]byte, error) { return []byte(file), nil }, "c.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if got, want := Config(c)+config.SpecsYAML(nil, Specs(c.Specs)), c.YAML()+config.SpecsYAML(nil, c.Specs); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}
