package workload

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/regent/regent/manager/internal/app/lacks"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy/config"
)

// define returns the app web. The text is the content of the key apps.
func define(t *testing.T, text string) Definition {
	t.Helper()
	c, err := config.Load(func(string) ([]byte, error) {
		return []byte("distributed: [{app: web, nodes: [a@a]}]\napps: {" + text + "}"), nil
	}, "c.yaml")
	if err != nil {
		t.Fatal(err)
	}
	app, _ := c.App("web")
	return Definition{App: *app, Config: c}
}

func TestProblemsCoverEveryPart(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.Mkdir(dir+"/mnt", 0o700), os.Mkdir(dir+"/bin", 0o700), os.WriteFile(dir+"/text", nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	const mounts = "command: [sh], cleanup: [sh]"
	wrongAddress := "floating_ip unusable"
	if os.Geteuid() != 0 {
		wrongAddress += ", floating_ip not_permitted"
	}
	for _, tt := range []struct {
		apps, want string
		inGo, runs bool
	}{
		{apps: "web: {command: [sh], cleanup: [sh], ready: {exec: [sh]}}"},
		{apps: "web: {command: [DIR/no], cleanup: [DIR/text]}", want: "command missing, cleanup not_executable"},
		{apps: "web: {command: [DIR/no], cleanup: [DIR/no]}", inGo: true, want: "cleanup missing"},
		{apps: "web: {command: [sh], ready: {exec: [no-such]}, health: {exec: [DIR/no]}, eligible: {exec: [DIR/no]}}", want: "ready missing, health missing, eligible missing"},
		{apps: "web: {command: [sh], cleanup: [sh], dir: DIR/no}", want: "command no_directory"},
		{apps: "web: {command: [no-such], user: no-such, dir: DIR/no, ready: {exec: [no-such]}}", want: "command no_user, command no_directory, command missing, ready missing"},
		{apps: "web: {command: [./run], dir: DIR/no}", want: "command no_directory"},
		{apps: "web: {command: [sh], dir: DIR, ready: {http: 'https://localhost', ca_file: text}, health: {http: 'https://localhost', ca_file: typo}}", want: "health unusable"},
		{apps: "web: {floating_ip: {address: 192.0.2.9/24, interface: nosuch0}}", want: wrongAddress},

		// DIR/mnt is an empty mount point.
		{apps: "web: {" + mounts + ", ready: {exec: [DIR/mnt/check]}, health: {exec: [DIR/mnt/bin/check]}}"},
		{apps: "web: {" + mounts + ", ready: {exec: [DIR/mnt/check]}}", runs: true, want: "ready missing"},
		{apps: "web: {" + mounts + ", ready: {exec: [DIR/no/check]}, health: {exec: [DIR/bin/check]}}", want: "ready missing, health missing"},
		{apps: "web: {command: [sh], cleanup: [DIR/mnt/undo], eligible: {exec: [DIR/mnt/check]}}", want: "cleanup missing, eligible missing"},
		{apps: "web: {command: [sh], ready: {exec: [DIR/mnt/check]}}", want: "ready missing"},
		{apps: "disk: {" + mounts + "}, web: {with: [disk], command: [sh], ready: {exec: [DIR/mnt/check]}}"},
		{apps: "disk: {" + mounts + "}, web: {with: [disk], command: [sh], cleanup: [DIR/mnt/undo]}"},
		{apps: "late: {" + mounts + ", with: [web]}, web: {command: [sh], ready: {exec: [DIR/mnt/check]}}", want: "ready missing"},
	} {
		d := define(t, strings.ReplaceAll(tt.apps, "DIR", dir))
		if d.Runs = tt.runs; tt.inGo {
			d.InGo = func() run.Application { return nil }
		}
		var got []string
		for _, p := range Of(d).Problems().ForDoctor("web") {
			got = append(got, p.Key+" "+string(p.Fault))
		}
		if err := Of(d).Problems().Err(); len(lacks.Split(err)) != len(got) {
			t.Errorf("%+v: the status would say %q, and doctor %q", tt, err, got)
		}
		if strings.Join(got, ", ") != tt.want {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}

// Otherwise the unmount after a failed start would look like a repair, and the node would take the app back at once.
func TestProblemThatAnUnmountMayHideIsNotLasting(t *testing.T) {
	all := Of(define(t, "web: {command: [/no/web], cleanup: [sh], ready: {exec: [/no/check]}}")).Problems()
	if lasting := all.Lasting(); len(all) != 2 || len(lasting) != 1 || lasting[0].Key != "command" {
		t.Errorf("of %v, these last: %v", all, lasting)
	}
}

// noted is a resource that notes its calls.
type noted struct {
	Resource
	name  string
	calls *[]string
	err   error
}

func (n noted) Take(Host, *run.Instance, run.Start) (func() error, error) {
	*n.calls = append(*n.calls, "take "+n.name)
	return func() error { *n.calls = append(*n.calls, "release "+n.name); return n.err }, n.err
}

func TestResourcesAreReleasedInReverseAfterAFailure(t *testing.T) {
	var calls []string
	busy := errors.New("busy")
	s := &site{resources: []Resource{noted{name: "a", calls: &calls}, noted{name: "b", calls: &calls, err: busy}, noted{name: "c", calls: &calls}}}
	r := run.Go{Cleanup: s}.Start(run.Start{}).Result()
	if got := strings.Join(calls, ", "); got != "take a, take b, release b, release a" || r.Err != busy || r.CleanupErr != busy {
		t.Errorf("%s: %+v", got, r)
	}
}
