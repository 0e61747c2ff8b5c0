//go:build linux

package install

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

const (
	bankProgram = "/usr/bin/python3 /usr/local/bin/bank.py"
	bankNotes   = "/var/log/bank/"
)

// bank is an app or a group with a database, to which testdata/bank.py commits.
type bank struct {
	kind    string // as bank.py names it
	apps    []bankApp
	unit    string // the hub starts it to open a copy
	client  bool   // bank.py runs outside the app
	prepare string // a script for each machine
	heavy   bool   // bank.py commits without a rest
}

type bankApp struct {
	name, keys string
	dir        string
}

func (b bank) name() string { return b.apps[0].name }

func (b bank) underHeavyLoad() bank {
	b.heavy = true
	return b
}

func (b bank) load() string {
	if b.heavy {
		return "heavy"
	}
	return "light"
}

func (b bank) command(action string) string {
	return strings.Join([]string{bankProgram, action, b.kind, b.name()}, " ")
}

// commandApp runs bank.py itself.
func commandApp(name, kind, place string) bankApp {
	keys := fmt.Sprintf("command: [/usr/bin/python3, /usr/local/bin/bank.py, run, %s, %s], data: /srv/%[2]s, %s", kind, name, place)
	return bankApp{name, keys, "/srv/" + name}
}

const onAllNodes = "nodes: [regent@a, regent@b, regent@c]"

func sqliteBank(name, journal string) bank {
	return bank{kind: journal, apps: []bankApp{commandApp(name, journal, onAllNodes)}}
}

func groupBank() bank {
	return bank{kind: "orders", apps: []bankApp{commandApp("orders", "orders", "with: [ledger]"), commandApp("ledger", "ledger", onAllNodes)}}
}

// unitBank has the data that the package has made, on a. The directory home gets onto the machine's own disk.
func unitBank(kind, unit, home, dir string) bank {
	return bank{
		kind: kind, unit: unit, client: true,
		apps: []bankApp{{kind, fmt.Sprintf("unit: %s, data: %s, %s", unit, dir, onAllNodes), dir}},
		prepare: fmt.Sprintf(`cp -a %s /srv/%s; mount --bind /srv/%[2]s %[1]s
			[ $(hostname) = a ] || find %[3]s -mindepth 1 -delete`, home, kind, dir),
	}
}

func postgresBank(t *testing.T) bank {
	dirs, _ := filepath.Glob(filepath.Join(*root, "var/lib/postgresql/*/main")) // the pattern is valid
	if len(dirs) == 0 {
		t.Fatal("Install postgresql")
	}
	version := filepath.Base(filepath.Dir(dirs[0]))
	return unitBank("postgresql", "postgresql@"+version+"-main.service", "/var/lib/postgresql", "/var/lib/postgresql/"+version+"/main")
}

// gitBank removes the locks that a killed git leaves, as its operator would.
func gitBank() bank {
	const daemon = "find /srv/git -name '*.lock' -delete; exec git daemon --reuseaddr --listen=127.0.0.1 --base-path=/srv/git --export-all --enable=receive-pack"
	return bank{kind: "git", client: true, apps: []bankApp{{"git", `command: [sh, -c, "` + daemon + `"], data: /srv/git, ` + onAllNodes, "/srv/git"}}}
}

// pythonImage makes an image that only leads to the machine's own Python.
const pythonImage = "mkdir python; ln -s usr/lib usr/lib64 python; tar -C python -c . | docker import - python"

func composeBank(t *testing.T) bank {
	const project = `services:
  db:
    image: python
    cap_drop: [ALL]
    network_mode: none
    command: [/usr/bin/python3, /usr/local/bin/bank.py, run, wal, wal]
    volumes: ["/usr:/usr:ro", "/var/log/bank:/var/log/bank", "/srv/wal:/srv/wal"]`
	return bank{
		kind:    "wal",
		apps:    []bankApp{{"wal", "compose: /srv/web/compose.yaml, data: /srv/wal, " + onAllNodes, "/srv/wal"}},
		prepare: withDocker(t, project) + pythonImage,
	}
}

// addSysVUnit does what a boot does for a package that has only a script in /etc/init.d. The machines have no generators.
func (c *cluster) addSysVUnit(t *testing.T, unit string) {
	dir := t.TempDir()
	files := strings.TrimSuffix(*root, "/")
	onHost(t, "env", "SYSTEMD_SYSVINIT_PATH="+files+"/etc/init.d", "SYSTEMD_UNIT_PATH="+files+"/lib/systemd/system",
		"/lib/systemd/system-generators/systemd-sysv-generator", dir, dir, dir)
	text, err := os.ReadFile(filepath.Join(dir, unit))
	if os.IsNotExist(err) { // the package has a unit of its own
		return
	}
	rig.Check(t, err)
	for _, m := range append(c.all, c.hub) {
		m.run(t, "sudo tee /lib/systemd/system/"+unit+"; sudo systemctl daemon-reload", strings.ReplaceAll(string(text), files+"/etc", "/etc"))
	}
}

// runBanks installs a package, and starts each bank. The clients run on all machines, and wait there for their server.
func (c *cluster) runBanks(t *testing.T, deb string, banks ...bank) {
	t.Cleanup(func() {
		if t.Failed() {
			story, _ := c.b.tryAs("root", "regent events --last 60 --timeout 5s; regent status --timeout 5s; journalctl -u regent | grep -e WARN -e ERROR | tail -n 40")
			t.Log(story)
		}
	})
	var config strings.Builder
	config.WriteString("hosts: {a: 10.0.0.1, b: 10.0.0.2, c: 10.0.0.3}\nservers: [regent@a, regent@b, regent@c]\napps:\n")
	var dirs, preparations []string
	for _, b := range banks {
		for _, app := range b.apps {
			fmt.Fprintf(&config, "  %s: {%s, copy_every: 5s, nats: false}\n", app.name, app.keys)
			dirs = append(dirs, app.dir)
		}
		if b.unit == "slapd.service" {
			c.addSysVUnit(t, b.unit)
		}
		preparations = append(preparations, b.prepare)
		if b.client {
			preparations = append(preparations, "systemd-run -p Restart=always -p RestartSec=1 --unit=client-"+b.name()+" "+b.command("run")+"\n")
		}
	}
	prepare := strings.Join(preparations, "\n") + "\n"
	common := "install -m 644 /src/tests/install/testdata/bank.py /usr/local/bin; mkdir " + bankNotes + "\n"
	common += "mkdir -p " + strings.Join(dirs, " ") + "\n"
	// A boot makes these directories.
	common += "systemd-tmpfiles --create --prefix=/run/postgresql --prefix=/run/mysqld\n"
	cookie := c.hub.asRoot(t, common+"cat cookie")
	for _, m := range c.all {
		m.asRoot(t, common+prepare+"dpkg -i "+deb+"; echo "+cookie+" | install -m 400 /dev/stdin /etc/regent/cookie")
	}
	c.writeConfig(t, config.String())
	for _, m := range c.all {
		m.asRoot(t, "echo 'REGENT_FLAGS=--sname regent --http 127.0.0.1:9180' >/etc/regent/node.env; systemctl start regent")
	}
	for _, m := range c.all {
		m.awaits(t, property("StatusText"), "runs no app")
	}
	for _, b := range banks {
		c.a.despite(t, electing, "sudo regent start "+b.name())
	}
}

// startBanks returns when each bank commits on a, and both standbys have an instant with some of these commits.
// A heavy load begins only then.
func (c *cluster) startBanks(t *testing.T, banks ...bank) {
	c.runBanks(t, "regent_*.deb", banks...)
	for _, b := range banks {
		first := b.commitsOn(t, c.a).all(t)[0]
		for _, m := range []*machine{c.b, c.c} {
			wait.For(t, m.name+" has an instant of "+b.name(), func() bool {
				stamp, ok := b.stampOn(m)
				return ok && stamp.Instant && stamp.Time.UTC().After(first.at)
			})
		}
	}
	for _, b := range banks {
		c.a.asRoot(t, "touch "+bankNotes+b.name()+"."+b.load())
	}
}

// stampOn fails while a standby commits a copy, and while the members of a group have different ones.
func (b bank) stampOn(m *machine) (stamp appdata.Stamp, ok bool) {
	for i, app := range b.apps {
		var own appdata.Stamp
		text, err := os.ReadFile(m.path(app.dir + "/" + appdata.FilePrefix + app.name))
		if err != nil || json.Unmarshal(text, &own) != nil || i > 0 && own.Time != stamp.Time {
			return stamp, false
		}
		stamp = own
	}
	return stamp, true
}

// sample brings a standby's copy to the hub. It waits for one that is newer than a time.
func (c *cluster) sample(t *testing.T, b bank, standby *machine, after time.Time) (stamp appdata.Stamp) {
	t.Helper()
	wait.Seeing(t, standby.name+" has a new copy of "+b.name(), func() (string, bool) {
		var ok bool
		if stamp, ok = b.stampOn(standby); !ok || !stamp.Time.UTC().After(after) {
			return fmt.Sprintf("%+v", stamp), false
		}
		// A commit removes the stamp first, and replaces whole files. So the open files stay as they are now.
		files, err := b.openFiles(standby)
		defer func() {
			for _, f := range files {
				_ = f.Close()
			}
		}()
		if still, ok := b.stampOn(standby); err != nil || !ok || still != stamp {
			return fmt.Sprint("the copy has changed meanwhile: ", err), false
		}
		for _, app := range b.apps {
			c.hub.asRoot(t, "find "+app.dir+" -mindepth 1 -delete")
		}
		for _, f := range files {
			duplicate(t, f, c.hub.path(strings.TrimPrefix(f.Name(), standby.path(""))))
		}
		return "", true
	})
	return stamp
}

// openFiles returns the files and directories of the data, each after its parent.
func (b bank) openFiles(m *machine) (files []*os.File, err error) {
	for _, app := range b.apps {
		err = errors.Join(err, filepath.WalkDir(m.path(app.dir), func(path string, e fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case !appdata.IsData(e.Name()) && e.IsDir():
				return fs.SkipDir
			case !appdata.IsData(e.Name()):
				return nil
			}
			f, err := os.Open(path)
			if err == nil {
				files = append(files, f)
			}
			return err
		}))
	}
	return files, err
}

func duplicate(t *testing.T, from *os.File, path string) {
	info, err := from.Stat()
	rig.Check(t, err)
	if info.IsDir() {
		rig.Check(t, os.MkdirAll(path, info.Mode()))
	} else {
		to, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, info.Mode())
		rig.Check(t, err)
		_, err = io.Copy(to, from)
		rig.Check(t, errors.Join(err, to.Close()))
	}
	owner := info.Sys().(*syscall.Stat_t)
	rig.Check(t, os.Chown(path, int(owner.Uid), int(owner.Gid)))
}

// audit opens the sample on the hub, and returns the number of its last commit.
func (c *cluster) audit(b bank) (int, error) {
	script := b.command("audit")
	if b.unit != "" {
		script = fmt.Sprintf("trap 'systemctl stop %s' EXIT; systemctl start %[1]s; %s", b.unit, script)
	}
	out, err := c.hub.tryAs("root", script)
	if err != nil {
		return 0, fmt.Errorf("%w: %s", err, out)
	}
	return strconv.Atoi(out)
}

// commit is one that the database has acknowledged.
type commit struct {
	n  int
	at time.Time
}

// commits follows the notes of bank.py on one machine. The open file outlasts that machine.
type commits struct {
	file *bufio.Reader
	rest string
	seen []commit
}

func (b bank) hasCommitsOn(m *machine) bool {
	info, err := os.Stat(m.path(bankNotes + b.name()))
	return err == nil && info.Size() > 0
}

func (b bank) commitsOn(t *testing.T, m *machine) *commits {
	t.Helper()
	wait.For(t, b.name()+" commits on "+m.name, func() bool { return b.hasCommitsOn(m) })
	file, err := os.Open(m.path(bankNotes + b.name()))
	rig.Check(t, err)
	t.Cleanup(func() { _ = file.Close() })
	return &commits{file: bufio.NewReader(file)}
}

func (c *commits) all(t *testing.T) []commit {
	for {
		line, err := c.file.ReadString('\n')
		c.rest += line
		if err == io.EOF {
			return c.seen
		}
		rig.Check(t, err)
		var n int
		var nanoseconds int64
		_, err = fmt.Sscan(c.rest, &n, &nanoseconds)
		rig.Check(t, err)
		c.seen, c.rest = append(c.seen, commit{n, time.Unix(0, nanoseconds)}), ""
	}
}

// after returns the commits that data with the last commit n lacks.
func (c *commits) after(t *testing.T, n int) []commit {
	all := c.all(t)
	i, _ := slices.BinarySearchFunc(all, n+1, func(c commit, n int) int { return c.n - n })
	return all[i:]
}

// rateSince returns the commits a second, up to the last one.
func (c *commits) rateSince(t *testing.T, began time.Time) float64 {
	all := c.all(t)
	i, _ := slices.BinarySearchFunc(all, began, func(c commit, at time.Time) int { return c.at.Compare(at) })
	return float64(len(all)-i) / all[len(all)-1].at.Sub(began).Seconds()
}
