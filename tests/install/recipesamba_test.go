//go:build linux

package install

import (
	"strings"
	"testing"
)

// A record is a file in a share. Only a has the share and the password at first, and the user has another number on each machine.
func init() {
	const (
		client = "smbclient -t 5 -U alice%secret //10.0.0.9/share -c "
		owner  = "smbcacls -U alice%secret --numeric //$SERVER/share 0 | grep OWNER:S-1-5-21"
	)
	addRecipe("Samba", recipeRow{
		packages: "samba samba-common samba-common-bin", units: "smbd nmbd", program: "smbd",
		install: `useradd -u $((2000 + $(printf %d "'$(hostname)"))) alice`,
		before: `install -d -o alice /srv/share; printf '[share]\npath = /srv/share\nread only = no\n' >>/etc/samba/smb.conf
			printf 'secret\nsecret\n' | smbpasswd -s -a alice; systemctl restart smbd
			smbclient -U alice%secret //127.0.0.1/share -c 'put /etc/hostname 0'
			SERVER=127.0.0.1; ` + owner + ` >owner; install -m 644 owner /srv/share/owner`,
		write: client + `"put /etc/hostname $N"`,
		read:  client + `ls >list; awk '$3 > 0 {print $1}' list`,
		life:  "testparm -s; smbstatus; pdbedit -L",
		onLoss: func(t *testing.T, c *cluster) {
			now := c.hub.asRoot(t, "SERVER=10.0.0.9; "+owner)
			equal(t, "the SID of alice", now, c.hub.asRoot(t, client+"'get owner' >/dev/null 2>&1; cat owner"))
			if list := c.hub.asRoot(t, client+"ls"); strings.Contains(list, "regent") {
				t.Errorf("the clients see regent's files:\n%s", list)
			}
		},
	})
}
