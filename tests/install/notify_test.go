//go:build linux

package install

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// pagesMe is the receiver. Each machine keeps what it has sent, one line for a message.
const pagesMe = `printf '#!/bin/sh\necho $(date +%%s%%N) $REGENT_EVENT_LEVEL $REGENT_EVENT_TYPE $REGENT_EVENT_TEXT >>/var/log/pages\n' >/usr/local/bin/page-me
	chmod 755 /usr/local/bin/page-me; touch /var/log/pages
	echo 'REGENT_FLAGS=-- /usr/local/bin/page-me' >/etc/regent/notify.env
	systemctl enable --now regent-notify`

// pager counts the messages of all machines.
type pager struct {
	*cluster
	pages []string // sorted by time
	seen  int
}

func (p *pager) collect() {
	for _, m := range p.all {
		text, err := m.tryAs("root", "cat /var/log/pages")
		if err == nil { // otherwise the machine is off
			p.pages = append(p.pages, slices.Collect(strings.Lines(text+"\n"))...)
		}
	}
	p.pages = slices.DeleteFunc(p.pages, func(line string) bool { return strings.TrimSpace(line) == "" })
	slices.Sort(p.pages)
	p.pages = slices.Compact(p.pages)
}

// gets waits for the next messages, and fails if they are others. Their order does not count.
func (p *pager) gets(t *testing.T, want ...string) {
	t.Helper()
	wait.Within(3*wait.Patience, func() bool {
		p.collect()
		return len(p.pages) >= p.seen+len(want)
	})
	var got []string
	for _, line := range p.pages[p.seen:] {
		t.Log(line)
		got = append(got, strings.Join(strings.Fields(line)[1:3], " "))
	}
	p.seen = len(p.pages)
	if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
		t.Fatalf("the messages are %q, want %q", got, want)
	}
}

// TestNotifyCountsMessages has five apps with data, of which three are a group.
func TestNotifyCountsMessages(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	p := &pager{cluster: bootCluster(t, "tail")}
	apps := []string{"{command: [tail, -f, /dev/null], data: /srv/disk/web, copy_every: 5s}"}
	for name, keys := range map[string]string{"db": "with: [web]", "git": "with: [db]", "prom": "nodes: all", "files": "nodes: all"} {
		apps = append(apps, fmt.Sprintf("  %s: {command: [sh, -c, 'while date >>/srv/disk/%[1]s/log; do sleep 1; done'], data: /srv/disk/%[1]s, copy_every: 5s, %s}", name, keys))
	}
	p.start(t, strings.Join(apps, "\n"), `mkdir /srv/disk; mount -t tmpfs -o size=200M none /srv/disk; cd /srv/disk; mkdir web db git prom files
		[ $(hostname) != a ] || for app in *; do echo first >$app/log; done`)
	p.a.despite(t, electing, "sudo regent start prom && sudo regent start files")
	p.a.asRoot(t, pagesMe)
	p.b.asRoot(t, pagesMe)
	p.a.awaits(t, checkSays, "but not beside regent@c")
	p.c.asRoot(t, pagesMe)
	p.awaitCalm(t)

	t.Log("a patch day")
	for _, m := range p.all {
		m.despite(t, electing, "sudo regent drain regent@"+m.name)
		m.reboot(t, func() {
			m.asRoot(t, "systemctl stop regent-notify regent")
			m.signal(t, syscall.SIGKILL)
		}, func() { time.Sleep(40 * time.Second) }) // a lost machine would be reported by then
		m.awaits(t, "sudo regent undrain regent@"+m.name, "may run apps again")
		p.awaitCalm(t)
	}
	p.runsOn(t, p.a)
	p.gets(t)

	t.Log("a pulled plug")
	p.a.reboot(t, func() {
		p.hub.asRoot(t, "ip link set to-a nomaster")
		p.a.signal(t, syscall.SIGKILL)
	}, func() {
		p.gets(t, "warning node_down", "warning data_lost")
		p.hub.asRoot(t, "ip link set to-a master br0")
	})
	p.gets(t, "ok resolved")
	p.awaitCalm(t)
	p.runsOn(t, p.a)

	t.Log("both standbys are full")
	for _, m := range p.all[1:] {
		m.asRoot(t, "cat /dev/zero >/srv/disk/huge || true")
	}
	p.gets(t, "warning standby_full")
	for _, m := range p.all[1:] {
		m.asRoot(t, "rm /srv/disk/huge")
	}
	p.gets(t, "ok resolved")
	p.awaitCalm(t)
	p.gets(t)
}
