package config

import (
	"fmt"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
)

func TestFormsOfSchedule(t *testing.T) {
	const short, long = `{cron: "30 2 * * mon", catch_up: 1h0m0s}`, `{cron: "@daily", zone: Europe/Berlin, timeout: 2h0m0s, catch_up: 6h0m0s}`
	for _, c := range [][2]string{
		{`apps: {a: {schedule: " 30  2\t* * Mon"}}`, short},
		{"apps:\n a:\n  schedule: 30 2 * * mon # weekly", short},
		{`{"apps": {"a": {"schedule": {"cron": "30 2 * * mon", "zone": "UTC"}}}}`, short},
		{`[{regent, [{apps, [{a, [{schedule, "30 2 * * mon"}]}]}]}].`, short},
		{`apps: {a: {schedule: {cron: "@daily", zone: Europe/Berlin, timeout: 2h, catch_up: 6h}}}`, long},
		{`[{regent, [{apps, [{a, [{schedule, [{cron, '@daily'}, {zone, <<"Europe/Berlin">>}, {timeout, 7200000}, {catch_up, 21600000}]}]}]}]}].`, long},
	} {
		cfg := yamlConfig(t, c[0])
		if got := cfg.Apps[0].Schedule; got.String() != c[1] || yamlConfig(t, cfg.YAML()).Apps[0].Schedule != got {
			t.Errorf("%s: got %v, printed as\n%s", c[0], got, cfg.YAML())
		}
	}
}

func TestWhereJobsRun(t *testing.T) {
	c := yamlConfig(t, `
servers: [n@a, n@b]
arbiter: n@c
distributed: [{app: db, nodes: [n@d, n@a]}]
apps:
  any: {command: [x], schedule: "@daily"}
  dump: {command: [x], schedule: "@daily", with: [db]}
  vacuum: {command: [x], schedule: "@daily", with: [db]}
  web: {command: [x], with: [db]}`)
	if got := fmt.Sprint(c.Specs[0].Groups, c.Specs[2].Groups, c.Together("db")); got != "[[n@a n@b n@d]] [[n@d] [n@a]] [db web dump vacuum]" {
		t.Error(got)
	}
	if differences := CompareSpecs(c.Specs, yamlConfig(t, SpecsYAML(nil, c.Specs)).Specs); differences != nil {
		t.Errorf("the printed specification differs: %v", differences)
	}
	edited := yamlConfig(t, strings.Replace(c.YAML(), "@daily", "@hourly", 1))
	if differences := CompareSpecs(c.Specs, edited.Specs); len(differences) != 1 || differences[0].Subject() != "any: schedule" {
		t.Errorf("after an edit: %v", differences)
	}
}

func TestBadSchedulesAreRefused(t *testing.T) {
	for _, c := range [][2]string{
		{`*/5 * * * *`, `c:3:13: a text that begins with '*' needs quotes`},
		{`* * * * *`, `c:3:13: a text that begins with '*' needs quotes`},
		{`{cron: */5 * * * *}`, `c:3:20: a text that begins with '*' needs quotes`},
		{`*/5 8-18 * * 1`, `c:3:13: a text that begins with '*' needs quotes`},
		{`@daily`, `c:3:13: a text that begins with '@' needs quotes`},
		{`0 25 * * *`, `c:3:13: schedule: invalid hour "25"`},
		{`["@daily", "@hourly"]`, "write one line in quotes"},
		{``, `"30 2 * * *"`},
		{`{zone: UTC}`, "c:3:13: schedule has no cron"},
		{`{cron: "@daily", zone: Berlin}`, `c:3:36: schedule.zone: unknown time zone "Berlin"`},
		{`{cron: "@daily", catch_up: 5s}`, "at least 1m"},
		{"'@daily'\n  ready: {tcp: 'a:1'}", "can't have ready"},
		{"'@daily'\n  type: permanent", "can't have type"},
		{"'@daily'\n  floating_ip: 10.0.0.9/24", "can't have floating_ip"},
		{"'@daily'\n b: {after: [a]}", "c:4:14: b can't start after a"},
		{"'@daily'\n b: {with: [a]}\ndistributed: [{app: b, nodes: [n@a]}]", "give a the key with: [b]"},
	} {
		_, err := LoadWithZones(files{"c": "apps:\n a:\n  schedule: " + c[0]}.read, time.LoadLocation, []string{"c"}, nil)
		if err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%s: got %v, want %s", c[0], err, c[1])
		}
	}
}

func TestStepBeyondItsFieldGetsAWarning(t *testing.T) {
	for step, want := range map[string]bool{"60": false, "90": true} {
		c := yamlConfig(t, `{servers: [n@a], apps: {a: {schedule: "*/`+step+` * * * *"}}}`)
		if strings.Contains(fmt.Sprint(c.Warnings), "means only minute 0") != want {
			t.Errorf("*/%s: %v", step, c.Warnings)
		}
	}
}

func TestJobsOfFilesWithoutNodes(t *testing.T) {
	for keys, want := range map[string]string{
		"": "[[n@a]]",
		"sync: {optional: [n@b, n@c]}\narbiter: n@c": "[[n@a n@b]]",
		"servers: [n@b]":                    "[[n@b]]",
		"addresses: {n@b: {client: 'b:1'}}": "",
	} {
		files := yamlConfig(t, keys+"\napps: {a: {schedule: '@daily'}}")
		before, c, got := files.YAML(), files.WithOwnJobs("n@a"), ""
		if s, ok := c.Spec("a"); ok && s.Schedule.IsSet() && !c.Apps[0].Local {
			got = fmt.Sprint(s.Groups)
		}
		if got != want || files.YAML() != before {
			t.Errorf("%s: got %s, want %s", keys, got, want)
		}
	}
}

func TestReloadNoticesThatAnAppBecomesAJob(t *testing.T) {
	const app = "distributed: [{app: a, nodes: [n@a]}]\napps:\n a:\n  unit: a.service\n"
	job := yamlConfig(t, app+"  schedule: '@daily'")
	r := PlanReload(Running{Config: yamlConfig(t, app), Specs: job.Specs, Check: func(App) error { return nil }}, job)
	if len(r.Changes) != 1 || r.Changes[0].Effect != Changed || r.Renewed != nil {
		t.Errorf("changes %v, renewed %v", r.Changes, r.Renewed)
	}
}

func TestEditOfServersChangesNoListOfAJob(t *testing.T) {
	const db, old, edited = "distributed: [{app: db, nodes: [n@a]}]\n", "servers: [n@a, n@b, n@c]\n", "servers: [n@a, n@b, n@d]\n"
	const job, entry = "apps: {job: {command: [x], schedule: '@daily'}}", "distributed: [{app: db, nodes: [n@a]}, {app: job, nodes: [n@b]}]\n"
	for _, c := range []struct{ name, cluster, files, want string }{
		{"only servers", old + db, edited + db, "[[n@a n@b n@c]]"},
		{"no other app", old, edited, "[[n@a n@b n@c]]"},
		{"the first servers on an external NATS", db, edited + db, "[[n@a]]"},
		{"another node in distributed", old + db, edited + strings.Replace(db, "n@a", "n@e", 1), "[[n@a n@b n@d n@e]]"},
		{"a new entry", old + db, edited + entry, "[[n@b]]"},
		{"a removed entry", old + entry, old + db, "[[n@a n@b n@c]]"},
		{"the only entry is removed", old + "distributed: [{app: job, nodes: [n@a]}]\n", old, "[[n@a n@b n@c]]"},
		{"a removed entry had the nodes of the others", old + strings.Replace(entry, "n@b", "n@a", 1), old + db, "[[n@a n@b n@c]]"},
		{"an arbiter", "servers: [n@a, n@b]\narbiter: n@c\n", "servers: [n@a, n@d]\narbiter: n@c\n", "[[n@a n@b]]"},
	} {
		first := yamlConfig(t, c.cluster+job)
		specs := yamlConfig(t, c.files+job).SpecsBeside(first.Specs, first.listedVoters())
		if got := fmt.Sprint(specs[len(specs)-1].Groups); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}
