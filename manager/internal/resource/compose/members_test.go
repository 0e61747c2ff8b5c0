package compose

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/resource/project"
)

// scene is an instance in virtual time, all of whose services have just started.
type scene struct {
	members
	now time.Time
}

var ownCheck = policy.Check{TCP: ":80"}

func withChecks(c policy.Checks) StandIn { return StandIn{config.App{Checks: c}} }

func newScene(t *testing.T, services string, in StandIn, last Report) *scene {
	m, s := modelOf(t, "services: {"+services+"}"), &scene{now: time.Unix(1e9, 0)}
	var all []Container
	for _, name := range m.names() {
		var c Container
		if c.Labels.Service = name; m.Services[name].Healthcheck != nil {
			c.Healthcheck.Test = []string{"CMD", "true"}
		}
		all = append(all, c)
	}
	in.Restart = policy.Restart{Max: 3, Within: 5 * time.Second, Backoff: 200 * time.Millisecond}
	s.members = newMembers(in, m, all, last)
	s.up = true
	for _, m := range s.all {
		s.start(m)
	}
	return s
}

func (s *scene) start(m *member) {
	if m.phase, m.State.StartedAt = running, s.now; m.Healthcheck.isSet() {
		m.State.Health.Status = "starting"
	}
}

func (s *scene) run(m *member, d time.Duration) project.Remedy {
	s.now = s.now.Add(d)
	next, pause := s.fail(m, project.ContainerEnd{Exited: true, Code: 1, Ran: s.now.Sub(m.State.StartedAt)}, s.now)
	s.now = s.now.Add(pause)
	s.start(m)
	return next
}

// loop lets the services crash in turn, and returns after how long the app gives up.
func (s *scene) loop(all ...*member) time.Duration {
	begin := s.now
	for i := 0; s.run(all[i%len(all)], 10*time.Millisecond) == project.RestartAlone && s.now.Sub(begin) < time.Hour; i++ {
	}
	return s.now.Sub(begin).Truncate(time.Minute)
}

func (s *scene) passes(m *member) {
	m.State.Health.Status, m.purpose.Passed, m.passedAt = "healthy", true, m.State.StartedAt
}

func (s *scene) look() Report { return s.report(s.now, func(Container) bool { return true }) }

func TestHowLongAServiceMayWaitByRestarting(t *testing.T) {
	const needsB = "a: {restart: always, depends_on: {b: {}}}, b: {restart: always}"
	for _, c := range []struct {
		name, services string
		in             StandIn
		before         func(*scene)
		want           time.Duration
	}{
		{name: "alone", services: "a: {restart: always}"},
		{name: "for its database", services: needsB, want: 5 * time.Minute},
		{name: "through a third service", services: needsB[:len(needsB)-1] + ", depends_on: {c: {}}}, c: {}", want: 5 * time.Minute,
			before: func(s *scene) { s.all[1].State.Health.Status = "healthy" }},
		{name: "with a start_timeout", services: needsB, in: withChecks(policy.Checks{StartTimeout: 20 * time.Minute}), want: 20 * time.Minute},
		{name: "without depends_on", services: "a: {restart: always}, b: {}", want: time.Minute},
		{name: "not for its own client", services: "a: {restart: always}, b: {depends_on: {a: {}}}"},
		{name: "not for a healthy database", services: needsB, before: func(s *scene) { s.all[1].State.Health.Status = "healthy" }},
		{name: "not after it has worked", services: needsB, before: func(s *scene) { s.run(s.all[0], 0); s.now = s.now.Add(10 * time.Second) }},
		{name: "while somebody stops an old database", services: needsB, want: time.Hour,
			before: func(s *scene) { s.run(s.all[0], time.Hour); s.passes(s.all[1]); s.all[1].stopping = true }},
		{name: "while an old database waits for its restart", services: needsB, want: time.Hour,
			before: func(s *scene) { s.run(s.all[0], time.Hour); s.all[1].phase = down }},
		{name: "again after a restart of the database", services: needsB, want: 5 * time.Minute,
			before: func(s *scene) { s.run(s.all[0], 0); s.run(s.all[1], time.Hour) }},
	} {
		s := newScene(t, c.services, c.in, Report{})
		if c.before != nil {
			c.before(s)
		}
		if got := s.loop(s.all[0]); got != c.want {
			t.Errorf("%s: the app gives up after %v, want %v", c.name, got, c.want)
		}
	}
	s := newScene(t, "a: {restart: always}, b: {restart: always}", StandIn{}, Report{})
	if got := s.loop(s.all...); got != 0 {
		t.Errorf("two services that crash wait for each other for %v", got)
	}
}

func TestTheReportFollowsTheServices(t *testing.T) {
	s := newScene(t, "db: {healthcheck: {}, restart: always}, migrate: {}, shop: {restart: always}", StandIn{}, Report{})
	db, migrate, shop := s.all[0], s.all[1], s.all[2]
	expect := func(services, down string, ready bool) {
		t.Helper()
		if r := s.look(); r.Services != services || r.Down != down || (r.Unready() == nil) != ready {
			t.Errorf("got %+v", r)
		}
	}
	expect("db: starting; migrate: running; shop: running", "", false)
	s.passes(db)
	migrate.phase = finished
	s.run(shop, 0)
	expect("db: running, healthy; migrate: finished; shop: restarting, restarts: 1", "the service shop has ended with the exit code 1", false)
	s.now = s.now.Add(settleTime)
	expect("db: running, healthy; migrate: finished; shop: running, restarts: 1", "", true)
	s.run(db, 0)
	s.now = s.now.Add(settleTime)
	expect("db: starting, restarts: 1; migrate: finished; shop: running, restarts: 1", "the service db has not passed its healthcheck since its restart", true)
}

func TestWhenAHealthcheckEndsTheApp(t *testing.T) {
	wasIll := Report{Ready: true, Unhealthy: "db"}
	for _, c := range []struct {
		name         string
		in           StandIn
		last         Report
		passed, ends bool
	}{
		{name: "it has passed before", passed: true, ends: true},
		{name: "the app has its own ready", in: withChecks(policy.Checks{Ready: ownCheck}), passed: true, ends: true},
		{name: "the app has its own health", in: withChecks(policy.Checks{Health: ownCheck}), passed: true},
		{name: "a slow start"},
		{name: "another service was ill", last: Report{Ready: true, Unhealthy: "sidecar"}},
		{name: "a restart has not cured it", last: wasIll, ends: true},
		{name: "the start after that has its whole time again", last: Report{Unhealthy: "db"}},
	} {
		s := newScene(t, "db: {healthcheck: {}}", c.in, c.last)
		if s.all[0].illSince = s.now.Add(-time.Minute); c.passed {
			s.passes(s.all[0])
		}
		if got := s.look().Unhealthy; (got != "") != c.ends {
			t.Errorf("%s: got %q", c.name, got)
		}
	}
	if decode[Container](t, `{"State": {"Status": "running", "Health": {"Status": "unhealthy"}}}`).failsHealthcheck() {
		t.Error("a container fails its healthcheck merely because it was paused")
	}
}

func TestARestartedDatabaseGetsTheTimeOfAStart(t *testing.T) {
	s := newScene(t, "db: {healthcheck: {}, restart: always}, shop: {healthcheck: {}, depends_on: {db: {}}}", StandIn{}, Report{})
	db, shop := s.all[0], s.all[1]
	s.passes(db)
	s.passes(shop)
	s.run(db, time.Hour)
	db.illSince, shop.illSince = s.now, s.now
	if s.now = s.now.Add(4 * time.Minute); s.look().Unhealthy != "" || s.look().Down == "" {
		t.Errorf("during the recovery: %+v", s.look())
	}
	if s.now = s.now.Add(2 * time.Minute); s.look().Unhealthy != "db" {
		t.Errorf("after that time: %+v", s.look())
	}
}

func TestAHealthcheckThatNeverPassesKillsNothing(t *testing.T) {
	s := newScene(t, "worker: {command: [work]}", StandIn{}, Report{})
	s.all[0].Healthcheck.Test, s.all[0].State.Health.Status, s.all[0].illSince = []string{"CMD", "curl"}, "unhealthy", s.now
	if r := s.look(); !r.Ready || r.Unhealthy != "" {
		t.Errorf("a worker in the image of a server: %+v", r)
	}
	s = newScene(t, "db: {healthcheck: {}}", StandIn{}, Report{})
	for _, startTimeout := range []time.Duration{0, time.Second, time.Hour} {
		if r := s.look(); r.Ready || r.MoreTime(startTimeout, true) < time.Minute || r.MoreTime(startTimeout, false) < time.Minute {
			t.Errorf("a project that only lacks a healthcheck, with the start_timeout %v: %+v", startTimeout, r)
		}
	}
	s.all[0].phase = unstarted
	if r := s.look(); r.MoreTime(time.Minute, true) != 90*time.Second || r.MoreTime(time.Minute, false) != 0 {
		t.Errorf("a project with a service that does not run: %+v", r)
	}
}

func TestAnExcusedServiceIsNotWell(t *testing.T) {
	for _, c := range []struct {
		in     StandIn
		excuse time.Duration
	}{{StandIn{}, time.Minute}, {withChecks(policy.Checks{StartTimeout: time.Hour}), time.Hour}} {
		s := newScene(t, "redis: {restart: always}, shop: {healthcheck: {}, depends_on: {redis: {}}}", c.in, Report{})
		redis, shop := s.all[0], s.all[1]
		s.passes(shop)
		s.run(redis, time.Hour)
		shop.State.Health.Status, shop.illSince = "unhealthy", s.now
		if s.now = s.now.Add(c.excuse - time.Second); s.look().Down != "the service shop is unhealthy" || s.look().Unhealthy != "" {
			t.Errorf("within %v: %+v", c.excuse, s.look())
		}
		if s.now = s.now.Add(time.Second); s.look().Unhealthy != "shop" {
			t.Errorf("after %v: %+v", c.excuse, s.look())
		}
		if s.Checks.Health = ownCheck; s.look().Down != "" {
			t.Errorf("a healthcheck pauses the app's own check: %+v", s.look())
		}
	}
}

func TestOnlyARestlessSidecarLeavesTheAppsOwnCheckOn(t *testing.T) {
	s := newScene(t, "db: {restart: always}, shop: {restart: always, ports: [{}], depends_on: {db: {}}}, unnamed: {restart: always}", StandIn{}, Report{})
	for _, m := range s.all {
		for i, ran := range []time.Duration{time.Hour, time.Minute, time.Minute, time.Minute, time.Hour} {
			s.run(m, ran)
			if r := s.look(); r.Down == "" || r.OnlySidecars != (m.Labels.Service == "unnamed" && (i == 2 || i == 3)) {
				t.Errorf("failure %d of %s: %+v", i+1, m.Labels.Service, r)
			}
		}
	}
}

func TestServicesThatShareANetworkRestartTogether(t *testing.T) {
	const services = "app: {restart: always, network_mode: 'service:vpn'}, vpn: {restart: always}"
	s := newScene(t, services, StandIn{}, Report{})
	if s.run(s.all[0], time.Hour) != project.RestartAlone || s.stranded(s.now.Add(time.Hour)) != nil {
		t.Error("the guest may restart alone")
	}
	if s.run(s.all[1], time.Hour) != project.RestartApp || s.stranded(s.now) != nil || s.stranded(s.now.Add(time.Minute)) == nil {
		t.Error("the guest must not stay in the old network")
	}
}

func TestAlwaysRerunsAServerThatExitsWithZero(t *testing.T) {
	s := newScene(t, "a: {restart: always}", StandIn{}, Report{})
	s.Restart.Always = true
	end := func(ran time.Duration) (project.Remedy, time.Duration) {
		defer s.start(s.all[0])
		return s.fail(s.all[0], project.ContainerEnd{Exited: true, Ran: ran}, s.now)
	}
	for i := range 20 {
		if next, pause := end(time.Second); next != project.RestartAlone || pause != 0 || s.look().Down != "" {
			t.Fatalf("exit %d: remedy %v after %v, %+v", i+1, next, pause, s.look())
		}
	}
	for range 10 {
		if next, _ := end(time.Millisecond); next == project.GiveUp {
			return
		}
	}
	t.Error("a tight loop is no crash loop")
}
