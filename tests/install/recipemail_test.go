//go:build linux

package install

import (
	"regexp"
	"testing"
)

// A record is a mail that arrives by SMTP, and is read by IMAP. The record 0 is in a folder, which Debian keeps in the user's home.
func init() {
	const postfix = "$(grep -q ^12 /etc/debian_version && echo postfix@- || echo postfix)"
	// A mail that arrives while Postfix stops is put off, by default for five minutes. The test would take it for lost.
	const forOurClient = `postconf -e 'mydestination=$myhostname, example.org, localhost' local_destination_concurrency_limit=1
		postconf -e queue_run_delay=1s minimal_backoff_time=1s maximal_backoff_time=2s
		`
	const oldFolder = "systemctl restart " + postfix + " dovecot; doveadm mailbox create -u alice Old; echo 'Subject: 0' | doveadm save -u alice -m Old; echo 'Subject: old' | doveadm save -u alice"
	row := recipeRow{
		packages: "postfix dovecot-core dovecot-imapd", units: "postfix " + postfix + " dovecot", program: "master",
		prepare: logsQueues,
		install: `useradd -m alice; useradd -m bob; echo alice:secret | chpasswd
			postconf -e myhostname=$(hostname).example.org 'mydestination=$myhostname, localhost'; newaliases`,
		// Two settings depart from Debian's, only for the sake of this client, which reads and writes one mailbox without a rest.
		// Postfix and Dovecot take its locks in opposite orders, with or without regent. After a clash, Postfix keeps the mail in
		// its queue for minutes, and the test would take it for lost. And readMail needs Postfix to deliver one mail at a time.
		before: forOurClient + "echo 'mbox_write_locks = dotlock fcntl' >/etc/dovecot/local.conf\n" + oldFolder,
		write:  `printf 'Subject: %s\r\n\r\n' $N >mail; curl -sS -m 10 smtp://10.0.0.9 --mail-from bob@example.org --mail-rcpt alice@example.org -T mail`,
		read:   readMail,
		life: `echo 'Subject: standby' | /usr/sbin/sendmail alice; mailq | grep alice
			rm -f /etc/resolv.conf; echo 'nameserver 127.0.0.1' >/etc/resolv.conf; IFACE=eth0 /etc/network/if-up.d/postfix`,
		onLoss: func(t *testing.T, c *cluster) {
			deliversMailOfStandby(t, c)
			renewsUIDs(t, c.b)
			sendsFromTheAddress(t, c)
			c.b.asRoot(t, "doveadm mailbox create -u bob New")         // he had no folders before regent
			c.b.fails(t, "mkdir /srv/mail/carol", "Permission denied") // or one user could own the folders of another
		},
	}
	addRecipe("Postfix with Dovecot", row)

	row.heading, row.instead = "Postfix with Dovecot", "With Maildir"
	row.before = forOurClient + `postconf home_mailbox=Maildir/
		printf '%s\n' 'mail_driver = maildir' 'mail_path = ~/Maildir' 'mail_inbox_path = ~/Maildir' >/etc/dovecot/local.conf
		! grep -q ^12 /etc/debian_version || echo 'mail_location = maildir:~/Maildir' >/etc/dovecot/local.conf
		` + oldFolder
	addRecipe("Postfix with Maildir", row)
}

// sendsFromTheAddress lets b send a mail to the hub, which only notes who connects.
func sendsFromTheAddress(t *testing.T, c *cluster) {
	c.hub.asRoot(t, `systemd-run -p StandardOutput=file:/run/sender /usr/bin/python3 -c 'import socket; print(socket.create_server(("", 25)).accept()[1])'`)
	c.hub.awaits(t, "ss -ltn", ":25 ")
	c.b.asRoot(t, "echo 'Subject: out' | /usr/sbin/sendmail 'carol@[10.0.0.99]'")
	c.hub.awaits(t, "sudo cat /run/sender", "'10.0.0.9'")
}

// logsQueues shows after a failure whether a missing mail is lost, or only late.
func logsQueues(t *testing.T, c *cluster) {
	t.Cleanup(func() {
		for _, m := range c.all {
			if out, _ := m.tryAs("root", "mailq | tail -n 20; journalctl | grep -E 'status=deferred|msg=app_exited' | tail"); t.Failed() {
				t.Logf("the mail on %s:\n%s", m.name, out)
			}
		}
	})
}

// readMail waits for a mail of its own. Postfix delivers one at a time, so the earlier ones have then left the queue.
const readMail = `/usr/bin/python3 - <<'EOF'
import imaplib, os, smtplib, time
last = os.urandom(8).hex() + "x"
smtplib.SMTP("10.0.0.9", local_hostname="hub", timeout=20).sendmail("bob@example.org", "alice@example.org", f"Subject: {last}\r\n\r\n")
imap = imaplib.IMAP4_SSL("10.0.0.9", timeout=20)
imap.login("alice", "secret")
def subjects(folder):
    imap.select(folder)
    return " ".join(part[1].decode() for part in imap.fetch("1:*", "(BODY.PEEK[HEADER.FIELDS (SUBJECT)])")[1] if type(part) is tuple)
while last not in subjects("INBOX"):
    time.sleep(1)
print(subjects("INBOX"), subjects("Old"))
EOF`

// deliversMailOfStandby looks for the mail that has waited on b since its ordinary life.
func deliversMailOfStandby(t *testing.T, c *cluster) {
	if c.instances()[0] != c.b {
		c.b.patiently(t, "regent takeover dovecot --to regent@b")
	}
	c.b.awaits(t, "sudo doveadm fetch -u alice hdr.subject mailbox INBOX", "standby")
}

// renewsUIDs runs the command that the recipe has for the time after a loss.
func renewsUIDs(t *testing.T, owner *machine) {
	const validity = "doveadm mailbox status -u alice uidvalidity INBOX"
	old := owner.asRoot(t, validity)
	owner.run(t, regexp.MustCompile("sudo doveadm [^`]*").FindString(read(t, "docs/recipes.md")))
	if owner.asRoot(t, validity) == old {
		t.Errorf("clients would keep their old UIDs: %s", old)
	}
}
