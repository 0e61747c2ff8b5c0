//go:build linux

package install

import (
	"os"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

// packOld makes old.deb and old.rpm from the directory packaging of a release. They have its configuration and its scripts, but no program.
const packOld = `
install -D -m 600 packaging/cluster.yaml old/etc/regent/cluster.yaml
install -D packaging/postinstall.sh old/DEBIAN/postinst
install packaging/preremove.sh old/DEBIAN/prerm
echo /etc/regent/cluster.yaml >old/DEBIAN/conffiles
printf '%s\n' 'Package: regent' 'Version: 0.0.1' 'Architecture: all' 'Maintainer: none' 'Description: none' >old/DEBIAN/control
dpkg-deb -b old
printf '%s\n' 'Name: regent' 'Version: 0.0.1' 'Release: 1' 'Summary: none' 'License: none' %description \
	%install "cp -a $PWD/old/etc %{buildroot}" "%preun -f $PWD/packaging/preremove.sh" %files '%config(noreplace) /etc/regent/cluster.yaml' >old.spec
rpmbuild -bb -D "_rpmdir $PWD" -D '_rpmfilename old.rpm' -D '__os_install_post %{nil}' old.spec
`

const (
	configFile = "/etc/regent/cluster.yaml"
	installDeb = "dpkg --refuse-confold,confdef,confnew -i " // a question fails, whatever the machine's dpkg.cfg says
)

// TestUpgradeKeepsTheConfiguration begins with the two releases whose deb has the sample as a conffile. Their samples differ.
func TestUpgradeKeepsTheConfiguration(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	for name, commit := range map[string]string{"0.1.0": "6410a8de", "0.2.0": "f42c8d47"} {
		t.Run(name, func(t *testing.T) {
			m := boot(t, "alone")
			rig.Check(t, os.CopyFS("/proc/"+m.pid+"/root/home/tester", os.DirFS(rig.Source(t, commit, "packaging"))))
			m.asRoot(t, packOld)
			const edit, show = "echo 'lease: 9s' >" + configFile, "stat -c %a " + configFile + " && cat " + configFile + "; ls /etc/regent"
			for _, change := range []string{edit, "true", "rm " + configFile} {
				m.asRoot(t, installDeb+"old.deb;"+change)
				before := m.asRoot(t, show)
				m.asRoot(t, installDeb+"regent_*.deb")
				equal(t, "the deb, after "+change, m.asRoot(t, show), before)
				m.asRoot(t, "dpkg --purge regent; test ! -e /etc/regent")
			}
			for change, want := range map[string]string{edit: "lease: 9s", "true": strings.TrimSpace(read(t, "packaging/cluster.yaml"))} {
				m.asRoot(t, "rpm -U --nodeps old.rpm;"+change+"; rpm -U regent_*.rpm")
				equal(t, "the rpm, after "+change, m.asRoot(t, "cat "+configFile), want)
				m.asRoot(t, "rpm -e regent; rm -rf /etc/regent")
			}
			m.asRoot(t, installDeb+"old.deb;"+installDeb+"regent_*.deb")
			contains(t, m.run(t, "sudo regent init /dev/stdin", "servers: [regent@alone]"), "quorum ok") // replaces the old sample
		})
	}
}

func TestDebKeepsTheConfigurationUntilItIsPurged(t *testing.T) {
	t.Parallel()
	m := boot(t, "alone")
	m.asRoot(t, "mkdir /etc/regent; echo 'lease: 9s' >"+configFile)
	for _, step := range []string{installDeb + "regent_*.deb", "dpkg -r regent", installDeb + "regent_*.deb"} {
		m.asRoot(t, step)
		equal(t, "after "+step, m.asRoot(t, "cat "+configFile), "lease: 9s")
	}
	m.asRoot(t, "dpkg --purge regent;"+installDeb+"regent_*.deb; cmp /src/packaging/cluster.yaml "+configFile)
	equal(t, "the mode of the sample", m.asRoot(t, "stat -c %a "+configFile), "600")
}

func TestRemovalFromAnotherSystemAndReinstallation(t *testing.T) {
	t.Parallel()
	m := alone(t, "")
	m.asRoot(t, "systemctl enable --now regent")
	before := m.run(t, property("MainPID"))
	const inOther = "dpkg --root /other --force-script-chrootless --force-depends "
	m.asRoot(t, "mkdir -p /other/var/lib/dpkg; "+inOther+"-i regent_*.deb; "+inOther+"-r regent")
	equal(t, "the node", m.run(t, property("MainPID")), before)
	m.asRoot(t, "systemctl is-enabled regent")

	contains(t, m.asRoot(t, "dpkg -r regent;"+installDeb+"regent_*.deb"), "run: systemctl enable --now regent")
}

func TestNeedrestartLeavesTheNodeAlone(t *testing.T) {
	t.Parallel()
	m := alone(t, "")
	m.asRoot(t, "systemctl start regent;"+installDeb+"regent_*.deb")
	before := m.run(t, property("MainPID"))
	contains(t, m.asRoot(t, "needrestart -l -r a"), "regent.service")
	equal(t, "the node", m.run(t, property("MainPID")), before)
	m.asRoot(t, "rm /etc/needrestart/conf.d/regent.conf; needrestart -l -r a")
	if m.run(t, property("MainPID")) == before {
		t.Error("needrestart leaves the node alone also without the package's file, so this test proves nothing")
	}
}
