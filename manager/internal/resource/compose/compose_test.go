package compose

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/regent/regent/policy/resource/project"
)

func decode[T any](t *testing.T, text string) (v T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatal(err)
	}
	return v
}

// modelOf takes what "compose config" prints.
func modelOf(t *testing.T, printed string) Model {
	t.Helper()
	m := Model{Project: Project{File: "/srv/web/compose.yaml", Slice: "s"}, program: []string{"docker", "compose"}}
	text := []byte(strings.ReplaceAll(printed, "\t", " "))
	if err := cmp.Or(readPrinted(text, &m.resolved), readPrinted(text, &m.printed)); err != nil {
		t.Fatal(err)
	}
	return m
}

func TestWhichServicesMayFinish(t *testing.T) {
	m := modelOf(t, `services: {
		cache: {}, seed: {}, plain: {depends_on: {cache: {}, retried: {}}}, retried: {restart: "on-failure:3"}, awaited: {restart: always},
		always: {restart: always, depends_on: {awaited: {condition: service_completed_successfully}}},
		deployed: {deploy: {restart_policy: {condition: any}}}, server: {ports: [{}]}, watched: {healthcheck: {}},
		shop: {}, migrate: {command: [migrate]}, unchecked: {healthcheck: {test: [NONE]}}}`)
	for _, name := range []string{"cache", "seed", "shop", "migrate"} {
		m.Services[name].image.Config.ExposedPorts = map[string]struct{}{"80/tcp": {}}
	}
	for _, name := range []string{"shop", "migrate", "unchecked"} {
		m.Services[name].image.Config.Healthcheck.Test = []string{"CMD", "true"}
	}
	for ran, want := range map[time.Duration]string{time.Second: "always cache deployed server shop watched", time.Hour: "always cache deployed seed server shop watched"} {
		if got := strings.Join(slices.DeleteFunc(m.names(), func(name string) bool { return m.purposeOf(name).MayFinish(ran) }), " "); got != want {
			t.Errorf("after %v, %s must keep running, want %s", ran, got, want)
		}
	}
	m = modelOf(t, `services: {dns: {network_mode: host}, task: {network_mode: host, restart: "no"}}`)
	if !m.purposeOf("dns").ServesOn(project.Socket{Port: 53}) || m.purposeOf("task").ServesOn(project.Socket{Port: 53}) {
		t.Error(`in the machine's network, an open port makes a server unless the file says restart: "no"`)
	}
	if (project.Purpose{Passed: true}).MayFinish(0) || (project.Purpose{Listens: true}).MayFinish(0) || !(project.Purpose{Listens: true, Awaited: true}).MayFinish(0) {
		t.Error("a service that has served must keep running, unless another waits for its completion")
	}
}

func TestWhatComposePrintsIsRead(t *testing.T) {
	m := modelOf(t, `name: web
x-limits: {ratio: .inf}
services:
  shop:
    build: {ssh: [deploy=./key]}
    command: [echo, $$HOME]
    devices: [/dev/old:/dev/a:rwm, {source: /dev/new, target: /dev/b}]
    ports: [{published: "80"}, {published: 81}, {published: 8000-8010}, {}]
    pre_start: [{command: [migrate]}]`)
	s := m.Services["shop"]
	if got := fmt.Sprint(s.Command, s.Devices, s.Ports[0].number(), s.Ports[1].number(), s.Ports[2].number(), s.Ports[3].number()); got != "[echo $HOME] [/dev/old /dev/new] 80 81 0 0" {
		t.Errorf("got %s", got)
	}
	if err := m.refusal(); err == nil || !strings.Contains(err.Error(), "shop has pre_start") {
		t.Errorf("a hook outside the slice: %v", err)
	}
}

func TestComposeGetsTheUsersOwnFiles(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"compose.yaml", "compose.override.yaml", "stack.yml"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct{ file, chosen, want string }{
		{"compose.yaml", "", "COMPOSE_FILE=D/compose.yaml D/compose.override.yaml added"},
		{"compose.yaml", "a/x.yml:/y.yml", "COMPOSE_FILE=D/a/x.yml /y.yml added"},
		{"stack.yml", "ignored.yml", "--file D/stack.yml --file added"},
	} {
		in := Input{Model: Model{Project: Project{File: filepath.Join(dir, test.file)}, chosen: choices{Files: test.chosen}}}
		env, flags := in.call("added")
		if got := strings.NewReplacer(dir, "D", "\n", " ").Replace(fmt.Sprint(env, flags)); !strings.Contains(got, test.want+"]") {
			t.Errorf("%+v: got %s", test, got)
		}
	}
}

func TestAVolumeOfAnImageIsPassedOnDespiteItsSlash(t *testing.T) {
	m := modelOf(t, `services: {db: {volumes: [{type: volume, source: named, target: /named}]}}`)
	m.Services["db"].image.Config.Volumes = map[string]struct{}{"/data/": {}, "/clean": {}, "/named/": {}}
	got := decode[struct{ Services map[string]settings }](t, string(m.overlay())).Services["db"].Volumes
	if !slices.Equal(got, []volume{{Type: "volume", Target: "/data"}}) {
		t.Errorf("regent adds %+v", got)
	}
}

func TestTheOverlayKeepsTextAndAnOwnInit(t *testing.T) {
	m := Model{Project: Project{Env: []string{"SECRET=x", `REGENT_ARGS="${HOME}"`}}}
	m.Services = map[string]*service{"plain": {}, "without": {Init: new(false)}, "s6": {Entrypoint: []string{"/init"}}}
	type settings struct {
		Init        bool
		Environment []string
	}
	all := decode[struct{ Services map[string]settings }](t, string(m.overlay())).Services
	for name := range m.Services {
		if s := all[name]; s.Init != (name == "plain") || !slices.Equal(s.Environment, []string{`REGENT_ARGS="$${HOME}"`}) {
			t.Errorf("%s: %+v", name, s)
		}
	}
}

func TestAnInitBehindAScriptStaysTheFirstProcess(t *testing.T) {
	for _, c := range []struct {
		keys, entrypoint, cmd string
		adds                  bool
	}{
		{"", "/entrypoint.sh", "/init", false}, {"command: [sh, -c, 'prepare && exec /sbin/init']", "", "", false},
		{"command: [serve]", "/s6-init", "", false}, {"", "", "/usr/lib/systemd/systemd", false},
		{"command: [work]", "/entrypoint.sh", "/init", true}, {"entrypoint: [work]", "/init", "/init", true},
		{"command: [db, init]", "airflow", "", true}, {"command: [sh, -c, 'cp -r /init /data && exec serve']", "", "", true},
	} {
		m := modelOf(t, "services: {s: {"+c.keys+"}}")
		image := &m.Services["s"].image.Config
		if image.Entrypoint, image.Cmd = strings.Fields(c.entrypoint), strings.Fields(c.cmd); m.AddsInit("s") != c.adds {
			t.Errorf("%+v: got the opposite", c)
		}
	}
}

func TestAnOldContainerMustKeepItsData(t *testing.T) {
	m := Model{Project: Project{Slice: "s"}, resolved: decode[resolved](t, `{"name": "web", "volumes": {"data": {"name": "web_data"}},
		"services": {"db": {"volumes": [{"source": "data", "target": "/n"}, {"source": "/srv/a/", "target": "/b"}, {"target": "/a"}]}}}`)}
	unnamed := `"Name": "` + strings.Repeat("a", 64) + `"`
	for mount, lost := range map[string]bool{
		`"/n", "Name": "web_data"`: false, `"/b", "Source": "/srv/a"`: false, `"/a", ` + unnamed: false,
		`"/n", "Name": "prod_data"`: true, `"/b", "Source": "/srv/b"`: true, `"/n", ` + unnamed: true, `"/x", ` + unnamed: true,
	} {
		c := decode[Container](t, `{"Mounts": [{"RW": true, "Destination": `+mount+`}]}`)
		c.Labels.Project, c.Labels.Service = "web", "db"
		if err := m.conflict([]Container{c}); (err != nil) != lost {
			t.Errorf("%s: got %v", mount, err)
		}
	}
}

func TestATakeoverNeitherAddsNorDropsAnOverrideFile(t *testing.T) {
	const one, both, onlyOne = "compose.yaml", "compose.yaml,compose.override.yaml", "COMPOSE_FILE=compose.yaml"
	for _, test := range []struct {
		files, env, dotEnv string // dotEnv is the COMPOSE_FILE of .env
		refused            bool
	}{
		{both, "", "", false}, {one, onlyOne, "", false}, {one, "", one, false},
		{one, "", "", true}, {both, onlyOne, "", true},
		{one + ",prod.yaml", "", one + ":./prod.yaml", false}, {one, "", one + ":dev.yaml", true},
		{both + ",prod.yaml", "", "", true}, {one + ",prod.yaml", onlyOne, one + ":prod.yaml", true},
		{one + ",prod/compose.yaml", "", one + ":dev/compose.yaml", true},
		{one + ",prod.yaml", onlyOne + ":preprod.yaml", "", true},
		{one + ",compose.override.prod.yaml", "", "", true}, {one + ",prod.yaml", "COMPOSE_FILE=prod.yaml", "", true},
		{one + ",dev.yaml,prod.yaml", "", one + ":prod.yaml:dev.yaml", true},
	} {
		dir := t.TempDir()
		for name, text := range map[string]string{one: "", "compose.override.yaml": ""} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		m := Model{Project: Project{File: filepath.Join(dir, one), Slice: "s", Env: []string{test.env}}, resolved: decode[resolved](t, `{"name": "web", "services": {"db": {}}}`)}
		m.chosen.Files = cmp.Or(m.variable("COMPOSE_FILE"), test.dotEnv)
		for _, madeIn := range []string{dir, dir + "-before-a-move"} {
			var c Container
			c.Labels.Project, c.Labels.Service, c.Labels.Dir, c.Labels.Files = "web", "db", madeIn, test.files
			if err := m.conflict([]Container{c}); (err != nil) != test.refused {
				t.Errorf("%+v in %s: got %v", test, madeIn, err)
			}
		}
	}
}

func TestATakeoverDropsNoFileOfVariables(t *testing.T) {
	dir := t.TempDir()
	var c Container
	c.Labels.Dir, c.Labels.EnvFiles = dir, dir+"/.env,"+dir+"/prod.env"
	for list, lost := range map[string]bool{"": true, "prod.env": true, ".env,prod.env": false} {
		m := Model{Project: Project{File: filepath.Join(dir, "compose.yaml"), Slice: "s", Env: []string{"COMPOSE_ENV_FILES=" + list}}}
		if got := m.lostFile(c); (got != "") != lost {
			t.Errorf("%q: got %q", list, got)
		}
	}
}

func TestPathsInTheLabelsOfBothVersions(t *testing.T) {
	for _, label := range []string{
		"/srv/web/a.yml,/srv/web/b.yml", "a.yml,./b.yml", "web/a.yml,web/b.yml", "srv/web/a.yml,srv/web/b.yml",
		"web/a.yml,/srv/web/b.yml", "../a.yml,../b.yml,", "../../a.yml,../../b.yml", "../../srv/web/a.yml,../../srv/web/b.yml,",
	} {
		var c Container
		c.Labels.Dir, c.Labels.Files = "/srv/web", label
		if got := strings.Join(c.paths(label), " "); got != "/srv/web/a.yml /srv/web/b.yml" {
			t.Errorf("%s: got %s", label, got)
		}
	}
}

func TestStopOrderSurvivesACycle(t *testing.T) {
	var all []Container
	for name, needs := range map[string]string{"a": "b", "b": "c", "c": "d", "d": "c"} {
		var c Container
		c.Labels.Service, c.Labels.DependsOn = name, needs+":service_started:false"
		all = append(all, c)
	}
	var mu sync.Mutex
	var order string
	err := InStopOrder(all, func(c Container) error {
		mu.Lock()
		defer mu.Unlock()
		order += c.Labels.Service
		return nil
	})
	if err != nil || order != "abcd" && order != "abdc" {
		t.Errorf("got %s, %v", order, err)
	}
}
