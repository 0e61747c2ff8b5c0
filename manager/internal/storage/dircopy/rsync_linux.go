package dircopy

// How does rsync run? It gets descriptors and no paths, so that odd names and swapped links can't mislead it.

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/appdata"
)

// goodRsync is the program that has last passed Check.
var goodRsync atomic.Pointer[fs.FileInfo]

// Check returns an error that matches ErrNoRsync unless this machine can make copies. It is cheap after a success.
func Check() error {
	path, _ := exec.LookPath("rsync") // then Stat fails
	info, err := os.Stat(path)
	if err != nil {
		return fmt.Errorf("%w, which is not installed. Run: apt install rsync, or: dnf install rsync", ErrNoRsync)
	}
	if good := goodRsync.Load(); good != nil && os.SameFile(*good, info) && info.ModTime().Equal((*good).ModTime()) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	var out bytes.Buffer
	cmd := exec.Command(path, "--version")
	cmd.Stdout = &out
	if err := run(ctx, cmd); err != nil {
		return fmt.Errorf("%w, but %s does not run (%v). Install it again", ErrNoRsync, path, err)
	}
	var release []int
	for part := range strings.SplitSeq(regexp.MustCompile(`\d+\.\d+\.\d+`).FindString(out.String()), ".") {
		number, _ := strconv.Atoi(part) // 0 is too old
		release = append(release, number)
	}
	if slices.Compare(release, []int{3, 2, 3}) < 0 {
		return fmt.Errorf("%w, but %s is older. Upgrade it", ErrNoRsync, path)
	}
	if text := out.String(); strings.Contains(text, "no ACLs") || strings.Contains(text, "no xattrs") {
		return fmt.Errorf("%w, but %s can't copy ACLs and attributes. Install that of your distribution", ErrNoRsync, path)
	}
	goodRsync.Store(&info)
	return nil
}

// nameConverter looks up the names of users and groups for the daemon, outside its chroot.
// The answer for root needs no process, and nearly each copy asks for it.
const nameConverter = `while read -r kind id; do [ "$id" = 0 ] && echo root && continue; case $kind in uid) db=passwd;; *) db=group;; esac; ` +
	`getent $db "$id" | { IFS=: read -r name rest; /usr/bin/env echo "$name"; }; done`

// listedNames is like nameConverter, but takes the names from the file Source.Names.
const listedNames = `while read -r kind id; do name=; while read -r k i n; do [ "$k $i" != "$kind $id" ] || { name=$n; break; }; done <"$NAMES"; ` +
	`/usr/bin/env echo "$name"; done`

// daemonConfig offers descriptor 3 for reading, with no other options than those of clientCommand.
func daemonConfig(s Source) string {
	config := `log file = /dev/null
reverse lookup = no
[data]
path = /proc/self/fd/3
read only = yes
munge symlinks = no
numeric ids = no
refuse options = * !links !perms !times !owner !group !D !devices !specials !hard-links !acls !xattrs !sparse !dirs !relative ` +
		`!files-from !from0 !checksum !ignore-times !ignore-missing-args !numeric-ids !inplace !partial !compress !modify-window !no-r !size-only !append
`
	if s.TopOnly {
		config += "exclude = /*\n"
	} else {
		config += "exclude = /" + appdata.FilePrefix + "* /lost+found\n"
	}
	if os.Geteuid() != 0 {
		return config + "use chroot = no\n"
	}
	converter := nameConverter
	if s.Names != "" {
		converter = listedNames
	}
	return config + "use chroot = yes\nuid = 0\ngid = 0\nname converter = " + converter + "\n"
}

// daemonEnvironment keeps the libraries of rsync from looking for files. After the chroot, each path leads into the app's data,
// where the app's user could put a configuration, or code for root. Even /dev/null does.
func daemonEnvironment() []string {
	nowhere := "/" + strings.Repeat("x", unix.NAME_MAX+1) // no file can have this name
	return []string{
		"TZ=UTC0",       // otherwise each line for the log reads /etc/localtime
		"OPENSSL_CONF=", // rsync 3.2.7 sets OpenSSL up only after the chroot
		"OPENSSL_MODULES=" + nowhere,
		"OPENSSL_ENGINES=" + nowhere,
		"OPENSSL_FIPS_MODE_SWITCH_PATH=" + nowhere, // Ubuntu's OpenSSL loads a module if a file in /proc says so
	}
}

// clientCommand fetches into a directory. Its "remote shell" joins it to descriptor 3.
func clientCommand(into dir, options ...string) *exec.Cmd {
	cmd := exec.Command("rsync", "-dlptgoDHAX", "--inplace", "--modify-window=-1",
		"--blocking-io", "--rsh=sh -c 'exec 5<&0; cat <&5 >&3 & exec cat <&3'")
	if os.Geteuid() == 0 { // otherwise rsync takes only the attributes of users
		// The first such filter replaces rsync's own rule, which leaves the ACLs to -A.
		for _, prefix := range append([]string{"system."}, localAttributes...) {
			cmd.Args = append(cmd.Args, "--filter=-x /"+prefix+"**")
		}
	}
	cmd.Args = append(cmd.Args, options...)
	cmd.Args = append(cmd.Args, "owner::data/", ".")
	cmd.Dir = procPath(int(into))
	// Otherwise rsync compares each name that it gets with each that it has asked for. Not all versions have --trust-sender.
	cmd.Env = []string{"RSYNC_OLD_ARGS=1"}
	return cmd
}

// rsync is one run on either end.
type rsync struct {
	cmd      *exec.Cmd
	sender   bool
	urgent   bool
	connect  func(socket *os.File)                 // gives the command its end of the stream
	received func(bytes int)                       // may be nil
	guard    func(context.Context, *process) error // may be nil; runs beside rsync, and its error ends rsync
}

// run returns when rsync and the streams in both directions have ended. The first error is that of rsync itself.
// After the second, the talk can't go on.
func (r rsync) run(t *talk) (failed, broken error) {
	ctx, cancel := context.WithCancelCause(t.ctx)
	defer cancel(nil)
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	_ = unix.SetNonblock(pair[0], true) // can't fail for a new socket
	near, far := os.NewFile(uintptr(pair[0]), "rsync"), os.NewFile(uintptr(pair[1]), "rsync")
	defer release(near)
	said := complaints{sender: r.sender}
	r.cmd.Stderr = &said
	r.connect(far)
	p, err := start(ctx, r.cmd)
	release(far)
	if err != nil {
		return nil, err
	}
	p.demote(r.urgent) // rsync waits for its peer, so it has done nothing yet

	beside := func(work func() error) <-chan struct{} {
		return async.Go(func() {
			if err := work(); err != nil {
				cancel(err)
			}
		})
	}
	sent := beside(func() error {
		if err := sendOutput(t, near); err != nil {
			return err
		}
		<-p.done
		if err := said.explain(p.err); err != nil {
			return t.send(endFrame, []byte(err.Error()))
		}
		return t.send(endFrame, nil)
	})
	var peerSaid string
	fed := beside(func() (err error) {
		peerSaid, err = r.feed(t, near)
		return err
	})
	go noteActivity(ctx, t, p)
	if r.guard != nil {
		if err := r.guard(ctx, p); err != nil {
			cancel(err)
		}
	}
	<-p.done
	async.Receive(ctx, sent)
	async.Receive(ctx, fed)
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	failed = said.explain(p.err)
	if peerSaid != "" && (failed == nil || said.blamesPeer()) { // the client does not learn of each error of the daemon
		return fmt.Errorf("on the owner: %s", peerSaid), nil
	}
	return failed, nil
}

func sendOutput(t *talk, socket *os.File) error {
	buffer := make([]byte, frameMax)
	for {
		n, err := socket.Read(buffer)
		if err != nil {
			return nil // rsync has ended
		}
		if err := t.send(dataFrame, buffer[:n]); err != nil {
			return err
		}
		t.steps.Add(1)
	}
}

// feed passes the peer's stream to rsync, and returns the error of the peer's rsync.
func (r rsync) feed(t *talk, socket *os.File) (string, error) {
	raw, err := socket.SyscallConn()
	if err != nil {
		return "", err
	}
	for {
		kind, body, err := t.receive()
		switch {
		case err != nil:
			return "", err
		case kind == endFrame:
			return shortLine(string(body)), raw.Control(func(fd uintptr) { _ = unix.Shutdown(int(fd), unix.SHUT_WR) })
		case kind != dataFrame:
			return "", errBadFrame
		}
		_, _ = socket.Write(body) // if rsync has ended, its exit code says why
		if r.received != nil {
			r.received(len(body))
		}
	}
}

// noteActivity counts the work that rsync does in silence, such as the checksum of a large file.
func noteActivity(ctx context.Context, t *talk, p *process) {
	for last := ""; async.Sleep(ctx, time.Second); {
		if now := p.activity(); now != last {
			last = now
			t.steps.Add(1)
		}
	}
}
