package sim

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var (
	flagTeeth    = flag.Bool("teeth", false, "TestTeeth: simulate broken protocols (make teeth)")
	flagToothRun = flag.String("tooth", "", "TestTeeth: only those whose name contains this")
)

// tooth is one deliberate bug in the protocol. The simulation must notice the bug; if pkg is set, a
// test of that package must. The bug is an overlay for the compiler (go build -overlay), so the files
// stay as they are.
type tooth struct {
	name  string
	by    string // a regular expression that the violation must match, or the test's name if pkg is set
	edits []edit
	also  string // like by, for side effects of the bug. They don't count: the search continues with the next seed
	pkg   string // path relative to the module's root; empty means tests/sim
	skip  int    // for a bug that few seeds show: the search leaves out this many seeds

	singleton bool // the simulation is that of tests/sim/singleton
	rehearse  bool // the simulation has rehearsals
	copies    bool // the simulation counts lost writes
	kept      bool // and regent keeps the copies
	settings  bool // the simulation has settings that differ
	stranded  bool // the simulation has state that nobody copies
	apart     bool // the simulation has members that stop alone
}

// edit replaces the only occurrence of edit.old with edit.new. The file's path is relative to the
// module's root.
type edit struct{ file, old, new string }

// A violation must be found in toothSeeds simulations of toothHours hours. TestSim runs at least as
// long.
const (
	toothSeeds = 120
	toothHours = 3

	singletonSeeds = 3000 // more than make test runs, because some bugs need a rare series of faults
)

// caught matches the report of a violation, not of a crash.
var caught = regexp.MustCompile(`seed (\d+) at (\S+): ([^:\n]+): (.*)`)

// TestTeeth breaks the protocol in many ways. The simulation must notice each of them.
func TestTeeth(t *testing.T) {
	if !*flagTeeth {
		t.Skip("takes minutes: make teeth")
	}
	parallel := make(chan struct{}, min(2, runtime.GOMAXPROCS(0)))
	for _, tt := range slices.Concat(teeth, witnessTeeth, freezeTeeth, packageTeeth, voterTeeth, singletonTeeth, slewTeeth, jobTeeth, reachTeeth, dataTeeth, keptTeeth, rehearsalTeeth, settingsTeeth, passOverTeeth, strandedTeeth, apartTeeth, expiryTeeth, programTeeth) {
		if !strings.Contains(tt.name, *flagToothRun) {
			continue
		}
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			parallel <- struct{}{}
			defer func() { <-parallel }()
			if tt.pkg != "" {
				biteTest(t, &tt)
				return
			}
			bite(t, &tt)
		})
	}
}

// TestTeethFit checks that each edit still matches exactly one place in the source, and that the named tests exist.
func TestTeethFit(t *testing.T) {
	for _, tt := range slices.Concat(teeth, witnessTeeth, freezeTeeth, packageTeeth, voterTeeth, singletonTeeth, slewTeeth, jobTeeth, reachTeeth, dataTeeth, keptTeeth, rehearsalTeeth, settingsTeeth, passOverTeeth, strandedTeeth, apartTeeth, expiryTeeth, programTeeth) {
		files, err := tt.apply("../..")
		if err != nil {
			t.Errorf("%s: %v", tt.name, err)
		}
		if len(files) == 0 {
			t.Errorf("%s changes nothing", tt.name)
		}
		if tt.pkg != "" && !hasTest(filepath.Join("../..", tt.pkg), tt.by) {
			t.Errorf("%s: %s has no test %s", tt.name, tt.pkg, tt.by)
		}
	}
}

// hasTest reports whether a pattern for "go test -run" matches a test in dir.
func hasTest(dir, pattern string) bool {
	top, _, _ := strings.Cut(pattern, "/")
	files, _ := filepath.Glob(filepath.Join(dir, "*_test.go"))
	return slices.ContainsFunc(files, func(file string) bool {
		text, _ := os.ReadFile(file)
		return regexp.MustCompile(`func (` + strings.TrimSuffix(top, "$") + `)`).Match(text)
	})
}

// apply returns the changed text of each file.
func (tt *tooth) apply(root string) (map[string]string, error) {
	files := map[string]string{}
	for _, e := range tt.edits {
		text, ok := files[e.file]
		if !ok {
			b, err := os.ReadFile(filepath.Join(root, e.file))
			if err != nil {
				return nil, fmt.Errorf("read the file to break: %w", err)
			}
			text = string(b)
		}
		if n := strings.Count(text, e.old); n != 1 {
			return nil, fmt.Errorf("%s has %d times, not once: %s", e.file, n, e.old)
		}
		files[e.file] = strings.Replace(text, e.old, e.new, 1)
	}
	return files, nil
}

// bite builds this package with the broken protocol and runs the simulation.
func bite(t *testing.T, tt *tooth) {
	t.Helper()
	bin := filepath.Join(t.TempDir(), "sim.test")
	build := tt.goTest(t, "-c", "-o", bin, ".")
	if tt.singleton {
		build.Dir = "singleton"
	}
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build: %v\n%s", err, out)
	}
	tt.search(t, bin, tt.skip+1)
}

// search runs the broken simulation from the given seed, until it reports a violation that counts.
func (tt *tooth) search(t *testing.T, bin string, from int) {
	t.Helper()
	seeds, args := singletonSeeds, []string{"-test.run", "^TestSim$", "-test.v", "-test.timeout", "1h", fmt.Sprint("-from=", from)}
	if !tt.singleton {
		seeds, args = tt.skip+toothSeeds, append(args, fmt.Sprint("-hours=", toothHours), fmt.Sprint("-rehearse=", tt.rehearse), fmt.Sprint("-copies=", tt.copies), fmt.Sprint("-kept=", tt.kept), fmt.Sprint("-settings=", tt.settings), fmt.Sprint("-stranded=", tt.stranded), fmt.Sprint("-apart=", tt.apart))
	}
	run := exec.CommandContext(t.Context(), bin, append(args, fmt.Sprint("-seeds=", seeds+1-from))...)
	run.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=400")
	out, err := run.CombinedOutput()
	m := caught.FindSubmatch(out)
	breaks := func(rule string) bool {
		return rule != "" && regexp.MustCompile("^(?:"+rule+")").Match(bytes.Join(m[3:5], []byte(": ")))
	}
	switch {
	case err == nil:
		t.Errorf("not noticed up to seed %d\n%s", seeds, out)
	case m == nil:
		t.Errorf("no violation was reported: %v\n%.3000s", err, out)
	case breaks(tt.also):
		seed, _ := strconv.Atoi(string(m[1]))
		if seed >= seeds {
			t.Fatalf("only side effects were noticed: %s", m[0])
		}
		tt.search(t, bin, seed+1)
	case !breaks(tt.by):
		t.Errorf("noticed, but by something else: %s", m[0])
	default:
		t.Logf("noticed by %s in seed %s after %s: %s", m[3], m[1], m[2], m[4])
	}
}

// biteTest runs a test of the broken package, which must fail.
func biteTest(t *testing.T, tt *tooth) {
	t.Helper()
	const unoptimized = "-gcflags=./...=-N -l -dwarf=false" // such a test is much shorter than its build
	run := tt.goTest(t, unoptimized, "-count=1", "-timeout=1h", "-run", "^"+tt.by+"$", "./"+tt.pkg)
	run.Dir = "../.."
	out, err := run.CombinedOutput()
	if err == nil || !bytes.Contains(out, []byte("--- FAIL: "+tt.by)) {
		t.Errorf("not noticed by %s: %v\n%.3000s", tt.by, err, out)
	}
}

// goTest returns a "go test" for the broken source. Compiling takes most of a tooth's time, so it leaves out what it can.
func (tt *tooth) goTest(t *testing.T, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", append([]string{"test", "-vet=off", "-ldflags=-s -w", "-overlay", tt.overlay(t)}, args...)...)
	cmd.Env = append(os.Environ(), "GOGC=400")
	return cmd
}

// overlay writes the changed files and the file that lists them for go build -overlay.
func (tt *tooth) overlay(t *testing.T) string {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	files, err := tt.apply(root)
	if err != nil {
		t.Fatal(err)
	}
	dir, replace := t.TempDir(), map[string]string{}
	for name, text := range files {
		broken := filepath.Join(dir, strings.ReplaceAll(name, "/", "_"))
		if err := os.WriteFile(broken, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		replace[filepath.Join(root, name)] = broken
	}
	b, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(path, b, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

const (
	inMachine         = "policy/machine/"
	inParts           = "policy/machine/internal/"
	fileChecker       = "tests/sim/checkers/checker.go"
	fileInstances     = "tests/sim/checkers/instances.go"
	fileRecord        = "policy/record.go"
	fileSpec          = "policy/spec.go"
	fileProof         = "policy/fence/proof/warden.go"
	fileWatch         = "manager/internal/fence/warden/warden_linux.go"
	fileProve         = "manager/local/samehost/node_killed_linux.go"
	fileCAS           = "kv/cas.go"
	fileKVBucket      = "kv/bucket.go"
	fileKVView        = "kv/watch.go"
	fileServerOptions = "embedded/options.go"
	fileStore         = "tests/sim/store.go"
	fileWarden        = "tests/sim/warden.go"
	fileNode          = "tests/sim/node.go"
)

var teeth = []tooth{
	{name: "fence counted from the acknowledgement", by: `I[1248]`, edits: []edit{
		{inMachine + "session.go", "\t\t\tm.extendLease(r,", "\t\t\tr.sent, r.wall = m.now, int64(m.cfg.Wall())\n\t\t\tm.extendLease(r,"},
	}},
	{name: "orders: a boot ends a stop", by: `stop`, edits: []edit{
		{inMachine + "clusterstart.go", "case o.Is(policy.OrderStop) && (a.started", "case o.Is(policy.OrderStop) && m.isNews(a) && (a.started"},
		{inMachine + "clusterstart.go", "return !o.Is(policy.OrderStop)", "return true"},
		{inMachine + "clusterstart.go", "o.Is(policy.OrderStop) && !a.isStopped()", "false"},
		{inMachine + "run.go", " || m.isOrderedToStop(a)", ""},
	}},
	{name: "a node runs an app after a failed cleanup", by: `cleanup`, edits: []edit{
		{inMachine + "able.go", `a.fitness.CleanupError() != "" && a.run == nil`, "false"},
	}},
	{name: "cleanups: a block keeps nobody from claiming", by: `block`, edits: []edit{
		{inMachine + "able.go", "case a.rec.IsBlocked():", "case false:"},
	}},
	{name: "eligible: a node that has just booted keeps its app", by: `eligible`, edits: []edit{
		{inMachine + "eligible.go", "!head.hasClaimed || !ranHere", "!ranHere"},
	}},
	{name: "a repeated renewal counts from the repeat", by: `I[1248]`, edits: []edit{
		{inMachine + "record.go", "\tr.write.Alt = alternate\n", "\tr.write.Alt = alternate\n\tr.sent, r.wall = m.now, int64(m.cfg.Wall())\n"},
	}},
	{name: "a registration that was read prolongs", by: `I[1248]`, edits: []edit{
		{inMachine + "session.go", "m.beginSession(rec.Session, m.self.rev)\n", "m.beginSession(rec.Session, m.self.rev)\nr.sent, r.wall = m.now, int64(m.cfg.Wall())\nm.extendLease(r, m.self.rev)\n"},
	}},
	{name: "a group stops in any order", by: `G1`, edits: []edit{
		{inMachine + "run.go", " && m.turnToStop(a)", ""},
	}},
	{name: "a member restarts while later ones still run", by: `G1`, edits: []edit{
		{inMachine + "together.go", " == nil && m.dependantsAreGone(a)", " == nil"},
	}},
	{name: "no self-fence", by: `machine|I4`, also: `why|rest`, edits: []edit{
		{inMachine + "storeloss.go", "func (m *Machine) fenceIfDue() {\n", "func (m *Machine) fenceIfDue() {\n\tif m.cfg.Self != \"\" {\n\t\treturn\n\t}\n"},
	}},
	{name: "expiry counts from the first sight of the session", by: `I8`, edits: []edit{
		{inMachine + "member.go", "\tmb.unchangedSince = m.now\n\tm.noteLease", "\tif old.Node == nil || c.Node.Session != old.Node.Session {\n\t\tmb.unchangedSince = m.now\n\t}\n\tm.noteLease"},
		{inMachine + "witness.go", "max(mb.unchangedSince, mb.since)", "mb.unchangedSince"},
	}},
	{name: "an expiry that was only sent counts", by: `A1/A3|I[18]|S1`, also: `why|rest`, edits: []edit{
		{inMachine + "failover.go", "policy.Record{Node: &rec}, mb.rev)\n", "policy.Record{Node: &rec}, mb.rev)\n\tmb.value.Node = &rec\n"},
	}},
	{name: "expiry after the own TTL, whatever the other's", by: `I9`, edits: []edit{
		{inParts + "lease/witness.go", "max(l.terms.TTL, rec.Lease())", "l.terms.TTL"},
		{inParts + "lease/witness.go", "max(l.Of(rec), time.Duration(rec.TTL))", "l.Of(rec)+time.Duration(rec.TTL)-rec.Lease()"},
	}},
	{name: "expire only with a session", by: `I5`, edits: []edit{
		{inMachine + "failover.go", "\tcase m.leaseIsOver(", "\tcase m.lease.Session() != \"\" && m.leaseIsOver("},
	}},
	{name: "certified without proof", by: `S4|I4`, edits: []edit{
		{inMachine + "failover.go", "\tif in.Gone {\n", "\tif in.Process != \"\" {\n"},
	}},
	// Few seeds show this bug. The first one is 244.
	{name: "ended by another session without the revision", by: `A1/A3|I[134]`, skip: 240, edits: []edit{
		{fileRecord, "return rec.Rev > s.SRev", "return true"},
	}},
	{name: "a session that was replaced has not ended", by: `I5/I6|I6`, edits: []edit{
		{fileRecord, "return rec.Rev > s.SRev", "return false"},
	}},
	{name: "a live session record is overwritten by a restart", by: `S1`, edits: []edit{
		{inMachine + "session.go", "return rec == nil || rec.Process == m.cfg.Process", "return rec == nil || rec.Process != \"\""},
	}},
	{name: "registered while processes are alive", by: `S1`, edits: []edit{
		{inMachine + "session.go", "|| m.anyDistributedRuns() ", ""},
	}},
	{name: "closed before the processes are gone", by: `I4`, edits: []edit{
		{inMachine + "exit.go", "if !m.hasWoundDown() || slices", "if slices"},
	}},
	{name: "an unknown claim is taken for granted", by: `I2`, edits: []edit{
		{inMachine + "record.go", "\tr.unanswered++\n", "\tr.unanswered++\n\tif r.op == OpClaim {\n\t\tm.forget(r)\n\t\tm.accepted(r, r.write.Expect+1)\n\t\treturn\n\t}\n"},
	}},
	{name: "the answer to an older claim counts", by: `I2|history: (epoch_back|after_end): .*claimed`, also: `machine: .*it runs without its claim`, edits: []edit{
		{inMachine + "record.go", "func (m *Machine) forget(r *request) {\n\tdelete(m.requests, r.writeID)\n", "func (m *Machine) forget(r *request) {\n\tif r.op != OpClaim {\n\t\tdelete(m.requests, r.writeID)\n\t}\n"},
		{inMachine + "record.go", "in.Req || r.resolving {", "in.Req || r.resolving && r.op != OpClaim {"},
	}},
	{name: "resumed without a new claim", by: `I2`, edits: []edit{
		{inMachine + "member.go", "s.Node == m.cfg.Self && m.lease.Session() != \"\" && s.Session == m.lease.Session()", "s.Node == m.cfg.Self && m.lease.Session() != \"\""},
		{inMachine + "owner.go", "\ta.claim = nil\n\tif m.mayClaim(a)", "\tif a.rec.Owner.Session != m.lease.Session() {\n\t\ta.claim = &claim{epoch: a.rec.Owner.Epoch, nonce: a.rec.Owner.Nonce, session: m.lease.Session()}\n\t\tm.markDirty()\n\t\treturn\n\t}\n\ta.claim = nil\n\tif m.mayClaim(a)"},
	}},
	{name: "released before the app is gone", by: `A1/A3`, edits: []edit{
		{inMachine + "owner.go", "\tcase a.run != nil:\n", "\tcase a.run != nil && !a.run.stopping():\n"},
	}},
	{name: "restarted after a release of unknown outcome", by: `I2`, edits: []edit{
		{inMachine + "owner.go", "c.state = claimReleased", "c.state, c.end = claimActive, nil"},
	}},
	{name: "started on the release, without a claim", by: `I2`, edits: []edit{
		{inMachine + "takeover.go", "\tcase m.mayClaim(a):\n\t\tm.sendClaim(a)\n\t}\n}", "\tcase a.rec.Owner.Empty() && a.run == nil:\n\t\ta.claim = &claim{epoch: m.allotEpoch(a), nonce: policy.Nonce(m.cfg.NewID()), session: m.lease.Session()}\n\t\tm.start(a, a.claim, nil, false)\n\t}\n}"},
	}},
	{name: "an own landed claim can't be claimed", by: `I5|why: .*starting: that would pass`, also: `why: .*stopping: that would pass`, edits: []edit{
		{inMachine + "claim.go", "\tcase m.owns(a):\n\t\treturn true\n", ""},
		{inMachine + "owner.go", "\tm.release(a)\n}\n\n// release gives", "}\n\n// release gives"},
	}},
	{name: "a claim whose start can't happen is kept", by: `I5/I6: .*no instance|I5|why: .*leaving: that would pass`, edits: []edit{
		{inMachine + "owner.go", "case !m.runnable(a) && c.allowsStart():", "case false:"},
	}},
	{name: "nobody says that it has no command for an app", by: `I5/I6: .*no instance|why: .* has no command`, edits: []edit{
		{inMachine + "able.go", "\tcase !a.Defined:\n\t\treturn status.StandingUndefined, \"\"\n", ""},
	}},
	{name: "the failover timeout is cancelled by the return of the node", by: `I5/I6: .*no instance|I6|why: .*timeout: that would pass`, edits: []edit{
		{inMachine + "failover.go", "mb.isUp() && mb.heartbeat.Session == a.rec.Owner.Session && !m.ended(a.rec.Owner)", "mb.isUp()"},
	}},
	{name: "a lost bucket's successor is acted on at once", by: `I[145]|A1/A3|S1`, edits: []edit{
		{inMachine + "storeloss.go", "case m.knowsBucket() || ", "case b.ready || m.knowsBucket() || "},
		{inMachine + "damage.go", "(a.started || a.order == orderStop || mine) && m.outlived(a.missing, a.rev):", "a.started:"},
	}},
	{name: "an older node writes anew what only a newer one may", by: `I[1358]|A1/A3|rule 9`, edits: []edit{
		{inMachine + "damage.go", "if a.newer {", "if false {"},
	}},
	{name: "a takeover begins before the disk has answered", by: `I6: .* on its disk`, edits: []edit{
		{inMachine + "takeover.go", "case m.reserveEpoch(a):", "default:"},
	}},
	{name: "a start by hand ends what the node was told at boot", pkg: "tests/machinetest", by: "TestStartByHandKeepsTheStartAtBoot", edits: []edit{
		{inMachine + "startstop.go", "a.boot == bootHolds && !a.started", "a.boot == bootHolds"},
		{inMachine + "startstop.go", "a.boot = bootSuperseded", "a.boot = bootNone"},
	}},
	{name: "a stop ends what the node was told at boot", pkg: "tests/machinetest", by: "TestNextNodeTriesAfterAStopAndAStart", edits: []edit{
		{inMachine + "startstop.go", " || a.boot == bootSuperseded && a.Spec != nil", ""},
	}},
	{name: "a node that has just booted claims before it has heard the others", pkg: "tests/machinetest", by: "TestBootWaitsForHeartbeats", edits: []edit{
		{inMachine + "claim.go", " || m.awaitsHeartbeats(a)", ""},
	}},
	{name: "a local app starts without an announcement", by: `L1`, edits: []edit{
		{inMachine + "local.go", "if m.cfg.Hidden {", "if true {"},
	}},
	{name: "a local app is taken to end with the lease", by: `L1`, edits: []edit{
		{inMachine + "local.go", "rec.State == policy.SessionClosed || rec.State == policy.SessionDead", "rec.State.Over()"},
	}},
	{name: "a node goes back to an earlier specification", by: `L2`, edits: []edit{
		{"policy/specrecord.go", "return r.Serial > o.Serial", "return false"},
	}},
	{name: "a changed list moves a running app", by: `I6: .* by the lists applied`, edits: []edit{
		{inMachine + "return.go", "(!a.respecified() || a.noTakeoverIn != m.lease.Session()) && ", ""},
	}},
	{name: "an alarm for any two that are heard to run", by: `alarm`, edits: []edit{
		{inMachine + "alarm.go", "return seen || ", "return true || seen || "},
	}},
	{name: "an alarm for an old mirror of the bucket", by: `alarm`, edits: []edit{
		{inMachine + "alarm.go", "case same && c.Rev <= l.highAt:", "case same && c.Rev == l.highAt:"},
	}},
	{name: "the barrier is not waited for", by: `I7`, edits: []edit{
		{inMachine + "machine.go", "!cfg.Sync.Defined || cfg.Hidden", "true"},
	}},
	{name: "expiry without compare-and-set", by: `I[1489]|A1/A3`, edits: []edit{
		{fileStore, "if r.last() != w.Expect {", "if n := w.Record.Node; r.last() != w.Expect && (n == nil || n.State != policy.SessionExpired) {"},
	}},
	{name: "only the writer reports a death", by: `deaths: there is no node_down`, edits: []edit{
		{inMachine + "member.go", "\tm.reportDeath(mb, c.Node)\n", ""},
		{inMachine + "session.go", "\tcase OpClose:\n", "\tcase OpExpire, OpCertify:\n\t\tm.reportDeath(m.member(value.Node.Node), value.Node)\n\tcase OpClose:\n"},
	}},
	{name: "a refused expiry has happened", by: `A1/A3|I[148]|S1|history: after_end: .*\(node_down\)`, edits: []edit{
		{inMachine + "record.go", "\tcase policy.OutcomeRefused:\n", "\tcase policy.OutcomeRefused:\n\t\tif r.op == OpExpire {\n\t\t\tm.forget(r)\n\t\t\tm.accepted(r, r.write.Expect+1)\n\t\t\treturn\n\t\t}\n"},
	}},
	// In a new bucket this bug writes epochs that are too low. Nodes take them for damage, and start nothing.
	{name: "the epoch is the revision", by: `I[23]`, also: `I5/I6: .*no instance|why: .*damaged`, edits: []edit{
		{inMachine + "epoch.go", "\ta.allotted = max(a.allotted, m.heardEpoch(a), m.bucket.floor) + 1\n", "\ta.allotted = policy.Epoch(m.bucket.highest) + 1\n"},
	}},
	{name: "an impossible epoch in a record is news", by: `I3`, edits: []edit{
		{inMachine + "damage.go", "\tcase c.App.High.Impossible(a.allotted):\n", "\tcase false:\n"},
	}},
	{name: "an impossible epoch in a heartbeat is news", by: `I3`, edits: []edit{
		{inMachine + "epoch.go", " && !e.Impossible(max(a.allotted, 1))", ""},
	}},
	{name: "a host that slept stops nothing", by: `sleep|I[14]`, edits: []edit{
		{inParts + "lease/deadline.go", "min(d.At, now.At.Add(time.Duration(d.Wall-now.Wall)*time.Millisecond))", "d.At"},
	}},
	{name: "the time of day counts from the acknowledgement", by: `sleep|I[148]`, also: `I2`, edits: []edit{
		{inMachine + "session.go", "Wall: r.wall}", "Wall: int64(m.cfg.Wall())}"},
	}},
	{name: "certified, and the groups not killed", by: `I4`, edits: []edit{
		{fileProof, "[]Target[G]{{IsNode: true}}, v.targets()...)", "[]Target[G]{{IsNode: true}})"},
		{fileProof, "case nodeGone && len(v.groups) == 0:", "case nodeGone:"},
	}},
	{name: "certified by the pid of the node alone", by: `I4`, edits: []edit{
		{fileProof, "case nodeGone && len(v.groups) == 0:", "case nodeGone:"},
	}},
	{name: "the node process is left alive when its socket ends", by: `S4`, edits: []edit{
		{fileProof, "[]Target[G]{{IsNode: true}}, v.targets()...)", "[]Target[G]{}, v.targets()...)"},
		{fileProof, "case nodeGone && len(v.groups) == 0:", "case len(v.groups) == 0:"},
	}},
	{name: "certified by a plain put", by: `S[14]|I[148]`, edits: []edit{
		{fileWarden, "\trev, outcome := w.store.cas(&write, w.now)\n", "\twrite.Expect = w.store.register(write.Record.Key).last()\n\trev, outcome := w.store.cas(&write, w.now)\n"},
	}},
	{name: "certified, whatever session is there", by: `S4|I4`, edits: []edit{
		{fileProof, "rec == nil || rec.Process != l.Process ||", "rec == nil ||"},
	}},
	{name: "a proof of death is accepted by the node's name", by: `A1/A3|I[148]|S[14]`, also: `why|rest`, edits: []edit{
		{inMachine + "failover.go", "rec == nil || rec.Session != in.Session || rec.Process != in.Process {", "rec == nil {"},
		{inMachine + "failover.go", "\tif mb.isUp() && mb.process == in.Process {\n", "\tdead := *mb.value.Node\n\tdead.State = policy.SessionDead\n\tm.learnNode(policy.Record{Key: policy.NodeKey(mb.name), Rev: in.Rev, Node: &dead})\n\tif mb.isUp() && mb.process == in.Process {\n"},
	}},
	{name: "a group that its warden does not know", by: `I4`, edits: []edit{
		{fileProof, "func (v *Warden[G]) Add(g G) { v.groups", "func (v *Warden[G]) Add(g G) {\n\tif v.complete {\n\t\treturn\n\t}\n\tv.groups"},
	}},
	{name: "proved by the pid of the node alone, on its host", by: `I4`, edits: []edit{
		{fileNode, "\tif l.runs == 0 {\n", "\tif l.over {\n"},
	}},
}

// packageTeeth are bugs that package tests must catch. The simulation does not run that code, or
// notices the bug too rarely.
var packageTeeth = []tooth{
	{name: "a drain stops all apps at once", pkg: "tests/machinetest", by: "TestPlannedMovesTakeTurns", edits: []edit{
		{inMachine + "turn.go", "case m.mayLeaveNow(head):", "case true:"},
	}},
	{name: "a permit waits for its turn", pkg: "tests/machinetest", by: "TestPermitDoesNotWaitForOtherMoves", edits: []edit{
		{inMachine + "turn.go", " || head.rec.Next.Awaited", ""},
	}},
	{name: "a drain stops a dependency during the start of its dependant", pkg: "tests/machinetest", by: "TestADependencyLeavesFirst", edits: []edit{
		{inMachine + "turn.go", "!m.leavesAfterDependency(head) && ", ""},
	}},
	{name: "a failover waits for the turn of its dependency", pkg: "tests/machinetest", by: "TestAFailoverWaitsForNoTurn", edits: []edit{
		{inMachine + "turn.go", " || m.holdsUpAStart(head)", ""},
	}},
	{name: "apps move back to a node that keeps failing", pkg: "tests/machinetest", by: "TestAppsStayAwayFromANodeThatKeepsFailing", edits: []edit{
		{inMachine + "failback.go", "m.untilCalm(a); longer > max(wait, 0)", "m.untilCalm(a); false"},
	}},
	{name: "an app moves to a node that has missed an apply", pkg: "tests/machinetest", by: "TestNodeThatHasMissedAnApplyWaitsUntilItCatchesUp", edits: []edit{
		{inMachine + "able.go", "case m.leavesToNewerSettings(a):", "case false:"},
	}},
	{name: "an app starts while somebody else has mounted its disk", pkg: "tests/machinetest", by: "TestForeignMountDelaysClaimsWhileItsNodeIsUp", edits: []edit{
		{inMachine + "remark.go", `return on != "" ||`, `return on != "" && false ||`},
	}},
	{name: "an app restarts while somebody else has mounted its disk", pkg: "tests/machinetest", by: "TestForeignMountDelaysARestart", edits: []edit{
		{inMachine + "run.go", `case m.mountBar(a) != "":`, "case false:"},
	}},
	{name: "a node mounts the disk of another app", pkg: "tests/machinetest", by: "TestNoNodeMountsTheDiskOfAnotherApp", edits: []edit{
		{inMachine + "filesystems.go", `other != "" && !m.isConfirmed(a, own)`, `other != "" && false`},
	}},
	{name: "an app is stopped for a node that has another disk", pkg: "tests/machinetest", by: "TestNoAppIsStoppedForAnotherFileSystemButAFreeOneMayTryIt", edits: []edit{
		{inMachine + "filesystems.go", `uuid != "" && uuid != own.UUID &&`, `uuid != "" && false &&`},
	}},
	{name: "a foreign mount of the app's own file system is ignored", pkg: "tests/machinetest", by: "TestForeignMountOfAnotherFileSystemDelaysNoRestart", edits: []edit{
		{inMachine + "filesystems.go", `uuid == "" || uuid == own.UUID {`, `uuid == "" {`},
	}},
	{name: "a job does not learn that somebody else has mounted its disk", pkg: "tests/machinetest", by: "TestForeignMountBarsTheRunsOfAJob", edits: []edit{
		{inMachine + "agenda.go", " || m.followsMountBar(a)", ""},
	}},
	{name: "a job runs while somebody else has mounted its disk", pkg: "manager/internal/app/jobs", by: "TestNoRunStartsWhileSomebodyElseHasItsDisk", edits: []edit{
		{"policy/job/timer.go", `!f.Held && f.Bar == ""`, "!f.Held"},
	}},
	{name: "an app starts beside the unit that a node takes over", pkg: "tests/machinetest", by: "TestNoStartBesideAnEarlierCopy", edits: []edit{
		{inMachine + "remark.go", "return (isAdopting(r) || r.Kind == trouble.Stray) && ", "return false && "},
	}},
	{name: "package manager: the state file is not synced", pkg: "internal/host/disk", by: "TestFileIsSynced", edits: []edit{
		{"internal/host/disk/write.go", "return file.Sync()", "return nil"},
	}},
	{name: "a node uses the time for cleanups while its apps live", pkg: "policy/machine", by: "TestNodeGetsNoTimeForACleanupThatHasNotBegun", edits: []edit{
		{inMachine + "frost.go", "runKilled, r.detached)", "runKilled, true)"},
	}},
	{name: "eligible: the owner leaves although nobody else passes", pkg: "tests/machinetest", by: "TestEligibleCausesNoOutage", edits: []edit{
		{inMachine + "eligible.go", "stuck != nil", "false"},
	}},
	{name: "cleanups: another data directory lifts a block", pkg: "tests/machinetest", by: "TestOnlyTheSameDataDirectoryLiftsABlockWithoutAReset", edits: []edit{
		{inMachine + "cleanup.go", "note.Disk == m.cfg.Disk", "true"},
	}},
	{name: "cleanups: a node that shuts down writes no block", pkg: "tests/machinetest", by: "TestFailedCleanupBlocksEveryMove", edits: []edit{
		{inMachine + "exit.go", " || slices.ContainsFunc(m.apps, m.owesBlock)", " || slices.ContainsFunc(m.apps[:0], m.owesBlock)"},
	}},
	{name: "the lease has no time for the cleanup", pkg: "policy/machine", by: "TestLeaseLeavesTimeForCleanups", edits: []edit{
		{"policy/lease.go", " - l.Late - l.Cleanup", " - l.Late"},
	}},
	{name: "package embedded: the server does not sync", pkg: "embedded", by: "TestEachWriteIsSynced", edits: []edit{
		{fileServerOptions, "SyncAlways:             true", "SyncAlways:             false"},
	}},
	{name: "package machine: start_timeout is ignored", pkg: "tests/machinetest", by: "TestStartTimeoutMovesTheApp", edits: []edit{
		{"policy/machine/ready.go", "cmp.Or(a.StartLimit, startMax)", "cmp.Or(startMax, a.StartLimit)"},
	}},
	{name: "package kv: a history that changed is not noticed", pkg: "kv", by: "TestAWatchNoticesAHistoryThatChanged", edits: []edit{
		{fileKVView, "case seq <= w.seq && seq > w.keys[key]:", "case false:"},
	}},
	{name: "package kv: a leader that sends nothing counts as busy", pkg: "kv", by: "TestWatchTrustsASilentLeaderOnlyWhileChangesArrive", edits: []edit{
		{fileKVView, "policy.LeaderBusy(w.seq > askedAt,", "policy.LeaderBusy(w.seq >= askedAt,"},
	}},
	{name: "package kv: a leader counts as busy for ever", pkg: "kv", by: "TestWatchDoesNotTrustASilentLeaderForEver", edits: []edit{
		{"policy/leader.go", "sendsChanges && silent <= 12*check", "sendsChanges"},
	}},
	{name: "package kv: a probe that nobody answers is sent only once", pkg: "kv", by: "TestProbeOutlastsALostWrite", edits: []edit{
		{"kv/probe.go", "go again()", "_ = again"},
	}},
	{name: "package kv: the store applies each repetition of a probe", pkg: "kv", by: "TestProbeOutlastsALostWrite", edits: []edit{
		{"kv/probe.go", "s.message(probeKey, value, nil, id)", "s.message(probeKey, value, nil, uuid.NewString())"},
	}},
	{name: "package policy: another text under the digest", pkg: "policy", by: "TestDigestIsStableAcrossVersions", edits: []edit{
		{"policy/specrecord.go", "cluster %s\\nvoters", "cluster: %s\\nvoters"},
	}},
	{name: "package machine: a session of a newer version is ended", pkg: "policy/machine", by: "TestSessionOfNewerVersionIsLeftAlone", edits: []edit{
		{inMachine + "member.go", "!n.State.Over() && !mb.newer", "!n.State.Over()"},
	}},
	{name: "package machine: a newer node waits for an older one that can't run the app", pkg: "tests/machinetest", by: "TestNewerNodesDoNotWaitForOlderOnes", edits: []edit{
		{inMachine + "able.go", "case a.newer && a.claim == nil || ", "case "},
	}},
	{name: "package machine: an older node claims by an outdated specification", pkg: "policy/machine", by: "TestSpecOfNewerVersionIsLeftAlone", edits: []edit{
		{inMachine + "spec.go", " || a.Spec != nil && !m.ownsByClaim(a)", ""},
		{inMachine + "spec.go", "!s.newer && ", ""},
	}},
	{name: "cleanups: a hang counts as time for cleanups", pkg: "policy/machine", by: "TestShortHangsLeaveTheTimeForCleanups", edits: []edit{
		{inMachine + "frost.go", "runKilled, r.detached)", "runKilled, r.goneAt != 0)"},
	}},
	{name: "cleanups: a member's cleanup waits for its turn inside the node", pkg: "manager/internal/app/osproc", by: "TestCleanupIsDetachedBeforeItsTurn", edits: []edit{
		{"manager/internal/app/osproc/cleanup_linux.go", "options.GroupsFile = c.GroupsFile", "samehost.AwaitEnd(c.GroupsFile, c.Order.After, c.Order.Wait)"},
	}},
	{name: "package machine: an alarm for a later claim", pkg: "policy/machine", by: "TestNoAlarmForALaterClaim", edits: []edit{
		{inMachine + "alarm.go", "case ab.Run >= rec.Owner.Epoch:", "case ab.Run > rec.High:"},
	}},
	{name: "package machine: restarted while a re-assertion is open", pkg: "policy/machine", by: "TestOnlyAnIntactRecordAllowsAClaim", edits: []edit{
		{inMachine + "run.go", "case c.state != claimActive && a.reasserting():", "case false:"},
	}},
	{name: "package machine: a re-assertion forgets to read before a restart", pkg: "policy/machine", by: "TestRewrittenClaimKeepsTheStateOfItsInstance", edits: []edit{
		{inMachine + "damage.go", "a.claim.ended, a.claim.mustReread", "a.claim.ended, false"},
	}},
	{name: "package machine: a stop is not written into a record that was lost", pkg: "policy/machine", by: "TestStopWorksWhileTheRecordIsLost", edits: []edit{
		{inMachine + "damage.go", "(a.started || a.order == orderStop || mine) && m.outlived", "a.started && m.outlived"},
	}},
	{name: "package machine: a lost record goes on just above what is remembered", pkg: "policy/machine", by: "TestOnlyAnIntactRecordAllowsAClaim", edits: []edit{
		{inMachine + "damage.go", "max(a.seen, m.heardEpoch(a))+policy.EpochGap)", "max(a.seen, m.heardEpoch(a)))"},
	}},
	{name: "package machinetest: a record without its owner is free", pkg: "tests/machinetest", by: "TestRecordThatLostItsOwnerStartsNoSecondCopy", edits: []edit{
		{inMachine + "claim.go", " || m.runsElsewhere(a)", ""},
	}},
	{name: "package machinetest: an altered owner needs no session", pkg: "tests/machinetest", by: "TestOneWrongValueStartsNoSecondCopy", edits: []edit{
		{inMachine + "damage.go", "c.App.Owner.Session == \"\"", "false"},
	}},
	{name: "package machinetest: an altered session record is believed", pkg: "tests/machinetest", by: "TestOneWrongValueStartsNoSecondCopy", edits: []edit{
		{inMachine + "member.go", "altered(mb.value.Node, c.Node)", "false"},
	}},
	{name: "package machinetest: an altered specification is adopted", pkg: "tests/machinetest", by: "TestOneWrongValueStartsNoSecondCopy", edits: []edit{
		{inMachine + "spec.go", "c.Config.DamagedCopyOf(&s.current, m.cfg.Cluster)", "false"},
	}},
	{name: "package machinetest: all nodes leave an altered specification to the others", pkg: "tests/machinetest", by: "TestDamagedSpecIsRepairedAtAColdStart", edits: []edit{
		{inMachine + "spec.go", " && (!mb.known || mb.heartbeat.Spec > 0)", ""},
	}},
	{name: "package machinetest: a session record is never set back", pkg: "tests/machinetest", by: "TestOldSessionRecordIsNoProofOfDeath", edits: []edit{
		{inMachine + "epoch.go", "return replaced && ", "return false && replaced && "},
	}},
	{name: "package machinetest: any srev is believed", pkg: "tests/machinetest", by: "TestImpossibleSessionRevisionCountsAsDamage", edits: []edit{
		{inMachine + "damage.go", "max(c.App.Owner.SRev, c.App.Next.SRev) > c.Rev", "false"},
	}},
	{name: "package machine: what is remembered stands against who runs the app", pkg: "policy/machine", by: "TestImpossibleEpochsAreIgnored", edits: []edit{
		{inMachine + "app.go", "\tm.reconsider(a)\n", ""},
	}},
	{name: "package machine: what was acknowledged is waited for, for ever", pkg: "policy/machine", by: "TestNodeWritesOnlyToATrustedBucket", edits: []edit{
		{inMachine + "storeloss.go", "if b.ahead > 0 && b.lost == ", "if false && b.lost == "},
	}},
	{name: "package machine: a dead next is never cleared", pkg: "policy/machine", by: "TestOwnerClearsTheTakeoverRequestOfADeadNode", edits: []edit{
		{inMachine + "owner.go", "case m.ended(rec.Next):", "case false:"},
	}},
	{name: "package machine: a store that was set back and went on is an old mirror", pkg: "policy/machine", by: "TestNodeWritesOnlyToATrustedBucket", edits: []edit{
		{inMachine + "mirror.go", "slices.ContainsFunc(m.keys(), m.wasLost)", "false"},
		{inMachine + "mirror.go", "case !b.maybeSetBack && m.mirrorContradicts():", "case false:"},
		{inMachine + "record.go", "if rev <= r.seen {", "if false {"},
		{inMachine + "storeloss.go", "if b.ahead > 0 && b.lost == ", "if false && b.lost == "},
	}},
	{name: "package machinetest: a list that is changed back moves a running app", pkg: "tests/machinetest", by: "TestApplyMovesNothing", edits: []edit{
		{fileSpec, "if s.Changes > 0 {", "if false {"},
	}},
	{name: "package machine: a lease on disk is not waited for", pkg: "policy/machine", by: "TestNodeWritesOnlyToATrustedBucket", edits: []edit{
		{inParts + "lease/lease.go", "max(terms.TTL, longest)", "terms.TTL"},
	}},
	{name: "package checkers: every write after a set back is excused", pkg: "tests/sim/checkers", by: "TestWriteAtAReusedRevisionIsExcusedOnlyIfUnnoticed", edits: []edit{
		{fileChecker, "h != knew && ", "(h != knew || known) && "},
	}},
	{name: "package checkers: a set back excuses for good", pkg: "tests/sim/checkers", by: "TestExcusesAfterAStoreRollbackAreLimited", edits: []edit{
		{fileInstances, "if in.shaken && c.tooLate(in.session, in.until) {", "if false {"},
	}},
	{name: "package checkers: any longer lease is excused", pkg: "tests/sim/checkers", by: "TestLostBucketExcusesOnlyUnknownLongerLeases", edits: []edit{
		{fileInstances, "o.bucket < by.bucket && ", ""},
	}},
	{name: "package machine: a start over an owner that is heard again is still one", pkg: "policy/machine", by: "TestStartWhileTheOwnerIsDownIsNoFailover", edits: []edit{
		{inMachine + "failover.go", "a.silence.session, a.silence.atStart = \"\", \"\"", "a.silence.session = \"\""},
	}},
	{name: "package machine: a crash loop stops the app although the next node should try", pkg: "policy/machine", by: "TestCrashLoopMovesOrStopsTheApp", edits: []edit{
		{inMachine + "owner.go", "case end.stopped(), end.followUp != noRestart,", "case end.stopped(),"},
	}},
	{name: "crash loop: a start elsewhere resets the pause", pkg: "tests/machinetest", by: "TestPausesOfACrashLoopGrowAndGoBack", edits: []edit{
		{inParts + "fitness/failure.go", " && !s.FailedBy(CrashLoop)", ""},
	}},
	{name: "package machine: of equals the one that is told first runs the app", pkg: "policy/machine", by: "TestFirstStartWaitsForBetterNodes", edits: []edit{
		{inMachine + "placement.go", " || m.expected(a, n)", ""},
	}},
	{name: "package machine: reports about unknown apps are dropped", pkg: "tests/machinetest", by: "TestAddedAppWaitsForASilentHiddenCopy", edits: []edit{
		{inMachine + "heard.go", "a == nil && len(mb.said) >= m.reportsMax(mb, ab)", "a == nil"},
	}},
	{name: "package machine: invented nodes crowd out the reports of a real one", pkg: "policy/machine", by: "TestInventedNodesShareOneLimit", edits: []edit{
		{inMachine + "heard.go", "!m.bucket.ready || mb.rev != 0", "!m.bucket.ready"},
	}},
	{name: "package machine: invented nodes crowd out a hidden node's copy", pkg: "policy/machine", by: "TestInventedNodesShareOneLimit", edits: []edit{
		{inMachine + "heard.go", " || ab.Running || ab.Epoch != 0", " || ab.Epoch != 0"},
	}},
	{name: "package machine: no node is a witness of epochs", pkg: "tests/machinetest", by: "TestUnlistedNodeProtectsTheEpoch", edits: []edit{
		{inMachine + "heartbeat.go", "return m.heartbeat.allEpochs || ", "return "},
	}},
	{name: "package machine: only witnesses name epochs after a rollback", pkg: "tests/machinetest", by: "TestUnlistedNodeProtectsTheEpoch", edits: []edit{
		{inMachine + "agenda.go", "now.setBack || m.isAmongFirst()", "m.isAmongFirst()"},
	}},
	{name: "package machine: a queued app misses the death of the better node", pkg: "tests/machinetest", by: "TestBetterNodeDiesBeforeItClaims", edits: []edit{
		{inMachine + "agenda.go", "a.queue.skippable = false // the better node", "// the better node"},
	}},
	{name: "package machine: a hanging start is not noted", pkg: "tests/machinetest", by: "TestHangingStartEndsEachNodeAtMostOnce", edits: []edit{
		{inMachine + "exit.go", "m.markHangs()", ""},
	}},
	{name: "package machine: a slow restart is not noted", pkg: "tests/machinetest", by: "TestSlowRestartShowsAsStarting", edits: []edit{
		{inMachine + "app.go", "m.noteSlowStart(a)", ""},
	}},
	{name: "package machine: failed for ever", pkg: "policy/machine", by: "TestRepeatedStartWaitsForNoBetterNode", edits: []edit{
		{inMachine + "app.go", "a.fitness.Commanded()", "false"},
	}},
	{name: "package sim: released before the app is gone, by orders", pkg: "tests/sim", by: "TestClusterSettlesAfterIncidentsInAnyOrder", edits: []edit{
		{inMachine + "owner.go", "\tcase a.run != nil:\n", "\tcase a.run != nil && !a.run.stopping():\n"},
	}},
	{name: "package samehost: proved by the pid of the node alone", pkg: "manager/local/samehost", by: "TestUnrecognizedMembersAreNeitherKilledNorGone", edits: []edit{
		{fileProve, "return len(living(f.apps())) == 0", "return true"},
	}},
	{name: "package samehost: another PID namespace is the same host", pkg: "manager/local/samehost", by: "TestNoProof", edits: []edit{
		{fileProve, "case rec.Host != here:", "case rec.Host.BootID != here.BootID:"},
	}},
	{name: "package warden: the node process is left alive", pkg: "manager/internal/fence/warden", by: "TestWardenKillsANodeThatHangs", edits: []edit{
		{fileProve, "\t\t\t\tsignalNode(pidfd, unix.SIGKILL)\n", ""},
	}},
	{name: "package warden: the groups are not killed", pkg: "manager/internal/fence/warden", by: "TestWardenKillsTheAppsOfAKilledNode", edits: []edit{
		{fileProve, "\t\t\t\tt.Group.kill()\n", ""},
	}},
	{name: "package warden: certified before the groups are gone", pkg: "manager/internal/fence/warden", by: "TestWardenKillsTheAppsOfAKilledNode", edits: []edit{
		{fileProve, "|| g.gone(&t))\n", "|| g.gone(&t)) || true\n"},
		{fileProve, "\t\t\t\tt.Group.kill()\n", ""},
	}},
	{name: "package warden: a group is not entered", pkg: "manager/internal/fence/warden", by: "TestWardenKillsTheAppsOfAKilledNode", edits: []edit{
		{fileWatch, "w.known.Add(g)", "_ = g"},
	}},
	{name: "package warden: the deadline is not watched", pkg: "manager/internal/fence/warden", by: "TestWardenKillsANodeThatHangs", edits: []edit{
		{fileWatch, "\tw.known.Arm(u.KillNodeAt)\n", ""},
	}},
	{name: "package proof: a successor certifies what it was not told", pkg: "policy/fence/proof", by: "TestVerdicts", edits: []edit{
		{fileProof, "\t\tif !v.complete {\n", "\t\tif v.Process == \"\" {\n"},
	}},
	{name: "package proof: certified by name", pkg: "policy/fence/proof", by: "TestMarkDead", edits: []edit{
		{fileProof, "rec == nil || rec.Process != l.Process ||", "rec == nil ||"},
	}},
	{name: "package proof: certified by a plain put", pkg: "policy/fence/proof", by: "TestMarkDead", edits: []edit{
		{fileProof, ", Expect: c.Rev}", "}"},
	}},
	{name: "package agent: all claims are sent at once", pkg: "manager/internal/node/agent", by: "TestManyClaimsDoNotCostTheLease", edits: []edit{
		{inMachine + "throttle.go", "roomMin, roomMax = 2, 512", "roomMin, roomMax = 1 << 20, 1 << 20"},
	}},
	{name: "package machine: a status shares what changes", pkg: "policy/machine", by: "TestStatusFuncIgnoresLaterChanges", edits: []edit{
		{inMachine + "facts.go", "cloneEach(m.members)", "m.members"},
	}},
	{name: "package machine: short pauses are forgotten", pkg: "policy/machine", by: "TestNodeKillsItsAppsWhenItsSessionEnds", edits: []edit{
		{inParts + "lease/deadline.go", "\td := l.session.deadline\n", "\td := &l.session.deadline\n\tif d.Wall > now.Wall {\n\t\td.Wall = now.Wall + d.At.Sub(now.At).Milliseconds()\n\t}\n"},
	}},
	{name: "a claim does not wait for the snapshot after a recovery", pkg: "tests/machinetest", by: "TestNoClaimBetweenARecoveryAndItsSnapshot", edits: []edit{
		{inMachine + "claim.go", "rec.High >= rec.Owner.Epoch+policy.EpochGap || ", ""},
	}},
	{name: "a first claim does not wait for the snapshot after a recovery", pkg: "tests/machinetest", by: "TestNoClaimBetweenARecoveryAndItsSnapshot", edits: []edit{
		{inMachine + "claim.go", " || rec.High <= m.bucket.floor", ""},
	}},
	{name: "a lost record is written anew beside a node that may not see it", pkg: "tests/machinetest", by: "TestNobodyTakesTheAppOfANodeThatCannotRead", edits: []edit{
		{inMachine + "damage.go", "\tcase m.unheardLeaseHolder(a):\n", "\tcase false:\n"},
	}},
	{name: "after a cut: the announcement stays after exit code 6", pkg: "tests/machinetest", by: "TestNewFilesWaitForALocalCopy", edits: []edit{
		{inMachine + "local.go", "len(m.self.local) > 0 && m.mayWrite()", "false"},
	}},
	{name: "after a cut: a node without a session exits before it withdraws", pkg: "tests/machinetest", by: "TestNewFilesWaitForALocalCopy", edits: []edit{
		{inMachine + "spec.go", "!rec.Applied && m.mustWithdraw()", "false"},
	}},
	{name: "other files: they end the node", pkg: "tests/machinetest", by: "TestNodeWithOtherFilesStaysUp", edits: []edit{
		{inMachine + "spec.go", "return erlang(files) ||", "return true || erlang(files) ||"},
	}},
	{name: "other files: they replace the lists of a node without a session", pkg: "tests/machinetest", by: "TestOtherFilesDoNotWinWhenTheQuorumReturns", edits: []edit{
		{inMachine + "spec.go", "return mb.hasAdopted(rec)", "return false"},
	}},
	{name: "after a cut: an old mirror answers an apply", pkg: "tests/machinetest", by: "TestRollbackAtACutOffNodeIsGivenUp", edits: []edit{
		{inMachine + "specchange.go", " && connected && m.bucket.lost == \"\"", ""},
	}},
	{name: "commands: permit false waits at a standby", pkg: "tests/machinetest", by: "TestPermitFalseAtAStandbyIsAnsweredAtOnce", edits: []edit{
		{inMachine + "permit.go", "!c.wasOwner", "false"},
	}},
	{name: "commands: a refused takeover clears a failure", pkg: "tests/machinetest", by: "TestRefusedTakeoverKeepsTheFailure", edits: []edit{
		{inMachine + "takeover.go", "a.intent != nil && m.takesOver(a)", "false"},
	}},
	{name: "second move: an earlier start undoes a takeover", pkg: "tests/machinetest", by: "TestTakeoverOverrulesAnEarlierStart", edits: []edit{
		{inMachine + "return.go", "if asks || claims {", "if asks && claims {"},
	}},
	{name: "second move: an apply during a takeover", pkg: "tests/machinetest", by: "TestApplyDuringATakeoverAddsNoMove", edits: []edit{
		{inMachine + "claim.go", "c.spec = a.askedInSpec", "_ = a.askedInSpec"},
	}},
	{name: "failback: a node does not tell its return", pkg: "tests/machinetest", by: "TestAppWaitsForADependencyThatReturnsToAnotherNode", edits: []edit{
		{inMachine + "heartbeat.go", "m.tellsReturn(a)", "false"},
	}},
	{name: "failback: a node does not tell that it is stalled", pkg: "tests/machinetest", by: "TestAppDoesNotWaitForADependencyThatCannotMove", edits: []edit{
		{inMachine + "failback.go", "r.Stalled || ", ""},
	}},
	{name: "failback: a dependency does not wait for a moving app", pkg: "tests/machinetest", by: "TestDependencyWaitsForAnAppThatIsAlreadyMoving", edits: []edit{
		{inMachine + "takeover.go", "case m.movingDependant(a) != nil:", "case false:"},
	}},
	{name: "failback: a node asks while it may miss changes", pkg: "tests/machinetest", by: "TestNodeWithAnIsolatedServerTakesNoAppBack", edits: []edit{
		{inMachine + "takeover.go", "a.take != takeCommand && m.mayMissChanges()", "false"},
	}},
	{name: "late move: a return counts for ever", pkg: "tests/machinetest", by: "TestReturnOfANodeMovesNoAppLater", edits: []edit{
		{inMachine + "takeover.go", "m.expireReturn(a, verdict == hasNoRight)", ""},
	}},
	{name: "after a cut: the second best takes over", pkg: "tests/machinetest", by: "TestReturnOfTheSecondBestMovesNothing", edits: []edit{
		{inMachine + "takeover.go", "a.take != takeCommand && m.awaitsBetter(a):", "false:"},
	}},
	{name: "after a cut: a takeover without its caller", pkg: "tests/machinetest", by: "TestTakeoverIsNotRepeatedWithoutItsCaller", edits: []edit{
		{inMachine + "giveup.go", "m.takesOver(a) && a.caller(VerbTakeover) == nil", "false"},
	}},
	{name: "failed start: the node is waited for, for ever", pkg: "tests/machinetest", by: "TestWaitForANodeWhoseStartFailedEnds", edits: []edit{
		{inMachine + "placement.go", "!undone && !m.failedOn(a, n) ||", "undone || true ||"},
	}},
	{name: "starts: an exit before ready makes a later start hang", pkg: "tests/machinetest", by: "TestLateStartDoesNotWaitAfterAnEarlyExit", edits: []edit{
		{inMachine + "placement.go", "last.Crashes.Down && !last.Started", "false && last.Started"},
	}},
	{name: "starts: a failed first start makes a later start hang", pkg: "tests/machinetest", by: "TestLateStartDoesNotWaitForAnUndoneStart", edits: []edit{
		{inMachine + "placement.go", "return !undone && ", "return (!undone || true) && "},
	}},
	{name: "starts: a first boot does not wait for an unheard voter", pkg: "tests/machinetest", by: "TestFirstStartWaitsForAnUnheardVoter", edits: []edit{
		{inMachine + "placement.go", " || m.isUnheardVoter(n)", ""},
	}},
	{name: "starts: the wait for an unheard voter never ends", pkg: "tests/machinetest", by: "TestFirstStartWaitsOnlyOneLease", edits: []edit{
		{inMachine + "placement.go", " && !m.passed(m.bucket.since.Add(m.cfg.Lease.TTL))", ""},
	}},
	{name: "starts: regent's rules give up after a first start", pkg: "tests/machinetest", by: "TestUnderRegentsRulesTheNextNodeTriesAfterAFirstStart", edits: []edit{
		{inMachine + "owner.go", "a.Spec.Rules != policy.RegentRules && ", ""},
	}},
	{name: "starts: a machine that still boots takes the app back", pkg: "tests/machinetest", by: "TestABootingMachineTakesTheAppBackOnlyWhenItCanRunIt", edits: []edit{
		{inMachine + "able.go", "case m.stillBoots(a):", "case false:"},
	}},
	{name: "starts: systemd restarts a member before those that need it have stopped", pkg: "tests/machinetest", by: "TestARestartThroughSystemdReachesThoseThatNeedTheApp", edits: []edit{
		{inMachine + "presence.go", "!slices.ContainsFunc(m.dependants(a), isLeaving)", "isLeaving != nil"},
	}},
	{name: "starts: a failed first start shows as stopped", pkg: "tests/machinetest", by: "TestFailedFirstStartShowsAsFailedUntilAReset", edits: []edit{
		{inMachine + "showdetails.go", "m.startUndoneOn(a, s.LastExit.Node)", "false"},
	}},
	{name: "orders: a node with an old mirror undoes a stop", pkg: "tests/machinetest", by: "TestNodeWithAnOldMirrorDoesNotUndoAStop", edits: []edit{
		{inMachine + "clusterstart.go", "m.carriedOut(a) > o.Serial && ", "m.carriedOut(a) > o.Serial && false && "},
	}},
	{name: "orders: a lost order is not written again", pkg: "tests/machinetest", by: "TestOrdersSurviveTheLossOfTheBucket", edits: []edit{
		{inMachine + "order.go", "return r.last != nil && !r.newer", "return false && !r.newer"},
	}},
	{name: "orders: two drains at once stop an app", pkg: "tests/machinetest", by: "TestTwoDrainsAtOnceStopNoApp", edits: []edit{
		{inMachine + "drain.go", "return a.home() != n ||", "return true ||"},
	}},
	{name: "orders: a dry run sees no obstacle", by: "preview", edits: []edit{
		{inMachine + "drain.go", "range append(a.Spec.Nodes(), a.home())", "range []node.Name{}"},
	}},
	{name: "orders: a dry run sees only the apps that run on the node", pkg: "tests/machinetest", by: "TestDryRunKnowsAnAppThatWaitsForItsFailover", edits: []edit{
		{inMachine + "drain.go", "range append(a.Spec.Nodes(), a.home())", "range []node.Name{a.home()}"},
	}},
	{name: "exits: a shutdown counts as the end of an app", pkg: "tests/machinetest", by: "TestShutdownIsNotTheEndOfAnApp", edits: []edit{
		{inMachine + "owner.go", "case m.awaitsShutdown(a):", "case false:"},
	}},
	{name: "orders: a pause holds no failover", pkg: "tests/machinetest", by: "TestPauseHoldsAFailover", edits: []edit{
		{inMachine + "claim.go", `case m.heldOn(a) != "":`, "case false:"},
	}},
	{name: "groups: a start is lost while an ended group still stops", pkg: "tests/machinetest", by: "TestEndOfAGroupCountsBeforeAllMembersHaveStopped", edits: []edit{
		{inMachine + "owner.go", "case m.groupStopIsDue(a):", "case false:"},
	}},
	{name: "groups: a stopped member starts its new group", pkg: "tests/machinetest", by: "TestNewGroupStaysStopped", edits: []edit{
		{inMachine + "together.go", "head != a && a.started && a.boot", "head != a && a.boot"},
	}},
	{name: "groups: a new group runs where a member is forbidden", pkg: "tests/machinetest", by: "TestNewGroupAvoidsANodeWhereAMemberIsForbidden", edits: []edit{
		{inMachine + "permit.go", "m.forbidGroup(a); ", ""},
	}},
	{name: "groups: a member that stops slowly hides a crash loop", pkg: "tests/machinetest", by: "TestSlowStopOfALaterMemberHidesNoCrashLoop", edits: []edit{
		{inMachine + "run.go", "c.state == claimRestarting && m.group(a) != nil", "false"},
	}},
	{name: "failed start: a node without the program takes over", pkg: "tests/machinetest", by: "TestNodeWithoutTheProgramTakesNothingOver", edits: []edit{
		{inMachine + "failure.go", "a.fitness.HasProblem()", "false"},
	}},
	{name: "failed start: a node stays failed when its problem is gone", pkg: "tests/machinetest", by: "TestOwnerIsFitAgainWhenItsProblemIsGone", edits: []edit{
		{inMachine + "failure.go", "Curable: e.unfit", "Curable: false"},
	}},
	{name: "a claim by a mirror from before the session", pkg: "tests/machinetest", by: "TestNoClaimByAMirrorFromBeforeTheSession", edits: []edit{
		{inMachine + "local.go", "m.bucket.seq < m.lease.FirstRev()", "false"},
	}},
	{name: "reload: the files decide whether an app is local", pkg: "tests/machinetest", by: "TestReloadCannotMakeADistributedAppLocal", edits: []edit{
		{inMachine + "reload.go", "\tac.Spec = a.Spec\n", ""},
	}},
	{name: "reload: a new distributed app starts as a local one", pkg: "tests/machinetest", by: "TestReloadedDistributedAppWaitsForConfigApply", edits: []edit{
		{inMachine + "reload.go", "case a.dropped && inFiles != nil:", "case false:"},
	}},
	{name: "after: a start waits for a stopped app", pkg: "tests/machinetest", by: "TestStartIsRefusedIfANeededAppIsStopped", edits: []edit{
		{inMachine + "after.go", "return m.refuseStoppedDependency(a)", "return nil"},
	}},
	{name: "after: only heartbeats show that an app runs", pkg: "tests/machinetest", by: "TestAfterSurvivesOneBrokenLink", edits: []edit{
		{inMachine + "after.go", "if m.runsOnUnheardNode(m.head(b)) {", "if false {"},
	}},
	{name: "stuck: a node that stops ignores commands for its other apps", pkg: "tests/machinetest", by: "TestCommandsFreeAnAppFromANodeThatCannotStop", edits: []edit{
		{inMachine + "exit.go", "|| m.passOnDue(a)", "|| a.Spec.Timeout != policy.Infinite && m.passOnDue(a)"},
	}},
	{name: "crash loop: a healthy head resets the pause of its group", pkg: "tests/machinetest", by: "TestPausesGrowIfAMemberFailsSlowly", edits: []edit{
		{inMachine + "expiry.go", " && !slices.ContainsFunc(group, isMissing)", " && isMissing != nil"},
	}},
	{name: "stuck: later members rely on a stuck one", pkg: "tests/machinetest", by: "TestStuckMemberStopsLaterOnes", edits: []edit{
		{inMachine + "run.go", " && r.stuckPID == 0", ""},
	}},
	{name: "together: a restart that times out ends the group", pkg: "tests/machinetest", by: "TestTimedOutRestartKeepsEarlierMembers", edits: []edit{
		{inMachine + "run.go", "r.state == runStopping || r.state == runKilled", "r.state >= runStopping"},
	}},
	{name: "stuck: the process counts as gone", pkg: "policy/machine", by: "TestStuckProcess", edits: []edit{
		{inMachine + "stuck.go", "m.markChanged()", "m.runEnded(in.Run, runEnd{})"},
	}},
	{name: "stuck: the watchdog is fed after the deadline", pkg: "policy/fence/proof", by: "TestResetComesBeforeTheLeaseEnds", edits: []edit{
		{"policy/fence/proof/watchdog.go", "now < deadline", "true"},
	}},
	{name: "commands: no answer after a cut", pkg: "tests/machinetest", by: "TestWrittenCommandIsAnsweredAfterACut", edits: []edit{
		{inMachine + "call.go", "m.missesResult(c)", "false"},
	}},
	{name: "recovery: a new record begins below the floor", by: `I3`, edits: []edit{
		{inMachine + "app.go", ", High: m.bucket.floor}", "}"},
	}},
	{name: "recovery: a rollback forgets the floor", pkg: "policy/machine", by: "TestFloorOutlastsALossOfData", edits: []edit{
		{inMachine + "storeloss.go", "floor: m.bucket.floor, ", ""},
	}},
	{name: "recovery: an older snapshot lowers the floor", pkg: "policy/machine", by: "TestFloorOutlastsALossOfData", edits: []edit{
		{inMachine + "mirror.go", "max(b.floor, v.Floor)", "v.Floor"},
	}},
	{name: "recovery: lost disks of a majority go unnoticed", pkg: "policy/voters", by: "TestEmptyVoterJoinsOnlyBesideAMajorityWithData", edits: []edit{
		{"policy/voters/disks.go", "|| !slices.Contains(lost, other)", "|| true"},
	}},
	{name: "voters: copies move before the new voter can take them", pkg: "policy/voters", by: "TestNoCopyMovesBeforeJetStreamCanPlaceIt", edits: []edit{
		{"policy/voters/step.go", "len(joining) > 0 && len(leaving) > 0", "false"},
	}},
	{name: "recovery: a server can join during a rescue", pkg: "policy/voters", by: "TestRescueOfAPairNeedsAllDataAndNoOtherServer", edits: []edit{
		{"policy/voters/step.go", "case len(s.Up) > 1:", "case false:"},
	}},
	{name: "handover: a state reaches later epochs", pkg: "manager/internal/app/handover", by: "TestStateSkipsNoEpoch", edits: []edit{
		{"policy/handover.go", "epoch != h.Epoch+1", "epoch <= h.Epoch"},
	}},
	{name: "handover: a state is published before the release", pkg: "manager/internal/app/handover", by: "TestStateOfAnEarlierInstanceOfTheEpochIsNeverPublished", edits: []edit{
		{"policy/handover.go", " && rec.App.Owner.Empty()", ""},
	}},
	{name: "package kv: garbage in the identity makes another bucket", pkg: "kv", by: "TestDamagedIdentityIsRepaired", edits: []edit{
		{"kv/identity.go", "ID: cmp.Or(found.ID, uuid.NewString())", "ID: cmp.Or(uuid.NewString(), found.ID)"},
	}},
	{name: "package kv: somebody's bucket is replaced", pkg: "kv", by: "TestAForeignBucketIsRefusedWithTheDifferences", edits: []edit{
		{fileKVBucket, "|| !ours && !s.opts.OwnAccount {", "|| !ours && false {"},
	}},
	{name: "package kv: a feed may end behind a gap", pkg: "kv", by: "TestFedSnapshotIsExactWhateverHappensMeanwhile", edits: []edit{
		{"kv/feed.go", "complete && !gap {", "complete && (!gap || true) {"},
	}},
	{name: "package kv: no compare-and-set", pkg: "kv", by: "TestStoreOnOneServerConforms", edits: []edit{
		{fileCAS, "msg.Header.Set(jetstream.ExpectedLastSubjSeqHeader, strconv.FormatUint(uint64(*expect), 10))", "_ = strconv.FormatUint(uint64(*expect), 10)"},
	}},
}
