package compose

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

func decode[T any](t *testing.T, text string) (v T) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		t.Fatal(err)
	}
	return v
}

func TestWhichServicesMayFinish(t *testing.T) {
	m := Model{resolved: decode[resolved](t, `{"services": {
		"cache": {}, "seed": {}, "plain": {"depends_on": {"cache": {}, "retried": {}}}, "retried": {"restart": "on-failure:3"}, "awaited": {"restart": "always"},
		"always": {"restart": "always", "depends_on": {"awaited": {"condition": "service_completed_successfully"}}},
		"deployed": {"deploy": {"restart_policy": {"condition": "any"}}}, "server": {"ports": [{}]}, "watched": {"healthcheck": {}}}}`)}
	m.Services["cache"].imageServes, m.Services["seed"].imageServes = true, true
	if got, want := slices.DeleteFunc(m.names(), m.MayFinish), []string{"always", "cache", "deployed", "server", "watched"}; !slices.Equal(got, want) {
		t.Errorf("%v must keep running, want %v", got, want)
	}
}

func TestTheOverlayKeepsTextAndAnOwnInit(t *testing.T) {
	m := Model{Project: Project{Env: []string{"SECRET=x", `REGENT_ARGS="${HOME}"`}}}
	m.Services = map[string]*service{"plain": {}, "without": {Init: new(false)}, "s6": {ownInit: true}}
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
		files, env, dotEnv string
		refused            bool
	}{
		{both, "", "", false}, {one, onlyOne, "", false}, {one, "", onlyOne, false},
		{one, "", "", true}, {one, "", "# " + onlyOne, true}, {both, onlyOne, "", true},
		{one + ",prod.yaml", "", onlyOne + ":prod.yaml", false}, {one, "", onlyOne + ":dev.yaml", true},
		{both + ",prod.yaml", "", "# " + onlyOne + ":prod.yaml", true}, {one + ",prod.yaml", onlyOne, onlyOne + ":prod.yaml", true},
		{one + ",prod.yaml", "", onlyOne + ":prod.yaml\n" + onlyOne + ":dev.yaml", true},
		{one + ",prod.yaml", "", onlyOne + ":dev.yaml\n" + onlyOne + ":prod.yaml", false},
		{one + ",prod/compose.yaml", "", onlyOne + ":dev/compose.yaml", true},
		{one + ",prod.yaml", onlyOne + ":preprod.yaml", "", true},
		{one + ",prod.yaml", "", "COMPOSE_PATH_SEPARATOR=;\r\nexport COMPOSE_FILE=\"compose.yaml;./prod.yaml\" # both\r\n", false},
		{both, "COMPOSE_ENV_FILES=prod.env", onlyOne + ":dev.yaml", false},
		{one + ",compose.override.prod.yaml", "", "", true}, {one + ",prod.yaml", "COMPOSE_FILE=prod.yaml", "", true},
		{one + ",dev.yaml,prod.yaml", "", onlyOne + ":prod.yaml:dev.yaml", true},
	} {
		dir := t.TempDir()
		for name, text := range map[string]string{one: "", "compose.override.yaml": "", ".env": test.dotEnv} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		m := Model{Project: Project{filepath.Join(dir, one), "s", []string{test.env}}, resolved: decode[resolved](t, `{"name": "web", "services": {"db": {}}}`)}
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
		m := Model{Project: Project{filepath.Join(dir, "compose.yaml"), "s", []string{"COMPOSE_ENV_FILES=" + list}}}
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
