//go:build linux

package install

import (
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

// blocksOfChanges returns the configuration, the backup and the way back in "Change or upgrade an app".
func blocksOfChanges(t *testing.T) (config, backup, back string) {
	_, section, _ := strings.Cut(read(t, "docs/maintenance.md"), "\n## Change or upgrade an app\n")
	parts := strings.Split(section, "```")
	return strings.TrimPrefix(parts[1], "yaml\n"), parts[3], parts[5]
}

// TestSettingsInDataOfAProject follows the manual. Only a has the project at first, and version 2 migrates the data.
func TestSettingsInDataOfAProject(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	const (
		volume = "/var/lib/docker/volumes/shop_db/_data"
		images = `install /dev/stdin image/bin/shop <<'END'
#!/bin/sh
[ "$(cat /db/version || echo 0)" -le $V ] || exit 1
echo $V >/db/version; echo $KEY >/db/key; exec sleep 9999
END
for v in 1 2; do tar -C image --mtime=@0 --sort=name -c . | docker import -c "ENV V=$v" - shop:$v; done`
		project = `mkdir /srv/shop; cd /srv/shop; echo KEY=old >.env
echo 'services: {shop: {image: "shop:1", command: [shop], cap_drop: [ALL], env_file: .env, network_mode: none, volumes: ["db:/db"]}}
volumes: {db: }' >compose.yaml`
	)
	config, backup, back := blocksOfChanges(t)
	_, shop, _ := strings.Cut(config, "  shop:\n")
	c := bootCluster(t, "no-program")
	for _, m := range c.all {
		m.asRoot(t, withDocker(t, "")+images)
	}
	c.a.asRoot(t, project)
	c.startEmpty(t, 0)
	allHave := func(file, text string) {
		t.Helper()
		for _, m := range c.all {
			m.awaits(t, "sudo cat "+file, text)
		}
	}
	said := c.a.run(t, "sudo regent apply --yes /dev/stdin", benchHead, "  shop:\n    nodes: all\n    nats: false\n", strings.Replace(shop, "copy_every: 1m", "copy_every: 5s", 1))
	contains(t, said, "must come with the first copy")
	allHave(volume+"/key", "old")
	c.awaitCalm(t)

	t.Log("broken and missing files stop neither the copies nor the project")
	container := c.a.asRoot(t, "docker ps -q")
	c.a.asRoot(t, "cp -a /srv/shop good; echo 'typo: [' >>/srv/shop/compose.yaml")
	allHave("/srv/shop/compose.yaml", "typo")
	c.b.asRoot(t, "systemctl restart regent")
	c.a.asRoot(t, "rm /srv/shop/.env; echo order >"+volume+"/order")
	allHave(volume+"/order", "order")
	c.a.asRoot(t, "cp good/compose.yaml good/.env /srv/shop")
	c.awaitCalm(t)
	equal(t, "the container", c.a.asRoot(t, "docker ps -q"), container)

	t.Log("a change, an upgrade, and the way back")
	c.a.asRoot(t, "echo KEY=new >/srv/shop/.env; regent restart shop")
	allHave(volume+"/key", "new")
	c.a.run(t, backup)
	c.a.asRoot(t, "sed -i s/shop:1/shop:2/ /srv/shop/compose.yaml; regent restart shop")
	allHave(volume+"/version", "2")
	c.a.run(t, strings.Replace(back, "regent restore", "regent restore --yes", 1))
	allHave(volume+"/version", "1")
	c.awaitCalm(t)
	c.a.despite(t, electing, "sudo regent takeover shop --to regent@b")
	contains(t, c.b.asRoot(t, "docker ps"), "shop:1")
	c.awaitCalm(t)
}

// TestSettingsInDataOfAPackage upgrades in the order that "regent apply" prints, and then goes back.
func TestSettingsInDataOfAPackage(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	const packages = `for v in 1 2; do
		mkdir -p $v/DEBIAN $v/etc/demo; echo format $v >$v/etc/demo/main; [ $v = 1 ] || echo new >$v/etc/demo/extra
		ls $v/etc/demo | sed 's|^|/etc/demo/|' >$v/DEBIAN/conffiles
		printf 'Package: demo\nVersion: %s\nArchitecture: all\nMaintainer: none\nDescription: none\n' $v >$v/DEBIAN/control
		printf '#!/bin/sh\nwhile [ -e /slow ]; do touch /waits; sleep 0.1; done\n' >$v/DEBIAN/postinst; chmod 755 $v/DEBIAN/postinst
		dpkg-deb --build $v
	done; dpkg -i 1.deb`
	c := bootCluster(t, "no-program")
	for _, m := range c.all {
		m.asRoot(t, packages)
	}
	c.a.asRoot(t, "mkdir /srv/db; echo old >/srv/db/row")
	c.startEmpty(t, 2)
	const apps = `  u1: {unit: u1.service, data: /etc/demo, copy_every: 5s, nodes: all}
  u2: {unit: u2.service, data: /srv/db, copy_every: 5s, nodes: all}`
	for _, flag := range []string{"--dry-run", "--yes"} {
		said := c.a.run(t, "sudo regent apply /dev/stdin "+flag, benchHead, apps)
		contains(t, strings.Join(strings.Fields(said), " "), "conffiles in /etc/demo. Upgrade it first on the node that runs the app")
	}
	if said := c.a.run(t, "sudo regent apply /dev/stdin --dry-run", benchHead, apps); strings.Contains(said, "conffiles") {
		t.Errorf("apply repeats its advice:\n%s", said)
	}
	c.awaitCalm(t)
	allHave := func(text string) {
		t.Helper()
		for _, m := range c.all {
			m.awaits(t, "echo $(cat /etc/demo/*).", text+".")
		}
		c.awaitCalm(t)
	}
	c.a.asRoot(t, "regent backup --app u1 /root/before")
	c.a.asRoot(t, installDeb+"2.deb; regent restart u1")
	c.b.asRoot(t, installDeb+"2.deb")

	t.Log("while dpkg works, only the other data gets copies")
	c.c.asRoot(t, "touch /slow; systemd-run "+installDeb+"$PWD/2.deb; until [ -e /waits ]; do sleep 0.1; done")
	c.a.asRoot(t, "echo own >/etc/demo/own; echo new >/srv/db/row")
	c.a.awaits(t, "sudo regent status", "u1: the copies to regent@c wait, because dpkg")
	c.a.despite(t, electing, "sudo regent takeover u2 --to regent@c")
	equal(t, "the row", c.c.asRoot(t, "cat /srv/db/row"), "new")
	c.a.fails(t, "sudo regent takeover u1 --to regent@c", "dpkg")
	c.c.asRoot(t, "test ! -e /etc/demo/own; rm /slow")
	allHave("new format 2 own")

	t.Log("the way back")
	c.a.asRoot(t, "regent stop u1; "+installDeb+"1.deb; regent restore --app u1 /root/before --yes; regent start u1")
	c.b.asRoot(t, installDeb+"1.deb")
	c.c.asRoot(t, installDeb+"1.deb")
	c.c.awaits(t, "test ! -e /etc/demo/own", "")
	allHave("format 1")
}
