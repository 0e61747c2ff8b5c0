package main

// This file gives nodes and commands the settings of the key "nats", and has the steps of init and join for an external NATS.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/cmd/regent/internal/doctor"
	"github.com/regent/regent/cmd/regent/internal/nodefile"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/status"
)

// withFile returns the flags with the settings of a file where they have none. A context replaces all settings of the file.
func (f loginFlags) withFile(n config.NATS) loginFlags {
	if f.context != "" {
		return f
	}
	a := &f.files
	if !a.HasLogin() && !strings.Contains(f.server, "@") {
		a.Creds, a.NKey = n.Creds, n.NKey
	}
	if a.Cert == "" && a.Key == "" {
		a.Cert, a.Key = n.Cert, n.Key
	}
	f.server, f.domain = cmp.Or(f.server, n.Server), cmp.Or(f.domain, n.Domain)
	a.CA, a.InboxPrefix, a.TLSFirst = cmp.Or(a.CA, n.CA), cmp.Or(a.InboxPrefix, n.InboxPrefix), a.TLSFirst || n.TLSFirst
	return f
}

// localNATS returns the key "nats" of the node on this machine. It is zero if the user has named a server or a login.
func (t *target) localNATS() config.NATS {
	if t.namedServer() != "" || t.context != "" || t.files.HasLogin() {
		return config.NATS{}
	}
	files, _ := nodefile.Find(t.cluster, t.cookie.absolutePath()) // findNodes reports the error
	if i := slices.IndexFunc(files, func(f nodefile.File) bool { return f.Cluster == t.cluster }); i >= 0 {
		return files[i].NATS
	}
	return config.NATS{}
}

func (s *setup) external() bool { return s.config.NATS.Server != "" }

const natsNeeds = "The NATS servers need version 2.12 or later, JetStream for the nodes' account, and sync_interval: always. Several servers should have ping_interval: 2s in their block cluster."

// checkServers tries the login, before anything is installed. The invitation of "regent init" has no cookie.
// It reports whether the servers must first learn a cookie that does not exist yet.
func (s *setup) checkServers(ctx context.Context, cookie []byte) (waits bool, _ error) {
	a, err := s.settings("")
	if err != nil {
		return false, usage(title(s.command), "nats: %w", err).WithHint("correct the key nats. Each machine needs the files that it names")
	}
	if cookie == nil && s.cookie.missingFile() != "" && !a.HasLogin() {
		return true, nil
	}
	try := s.target
	try.cookie.Value, try.quiet = strings.TrimRight(string(cookie), "\r\n"), true
	c, err := try.dial(ctx, forFullAccess)
	if e, failed := errors.AsType[*remote.Error](err); failed && errors.Is(err, bus.ErrRefused) && !a.HasLogin() && !cred.ForeignCertificate(err) {
		e.Hint = hintAccounts + ". Then run this command again. If the servers have streams but no accounts, first read the warning at the top of the accounts"
		return false, errors.Join(e, s.printAccounts(try.cookie))
	} else if err != nil {
		return false, err
	}
	defer c.close()
	if addr := bus.ClearText(c.nc); addr != "" {
		s.warn(addr+" has no TLS: "+bus.ClearTextRisk, bus.ClearTextHint)
	}
	if a.HasLogin() {
		fmt.Fprintln(s.command.ErrOrStderr(), natsNeeds)
	} else if others := s.streamsInDefaultAccount(ctx, c); len(others) > 0 {
		s.warn("the nodes share the default account with other clients, which can control the cluster", "don't just add accounts: they hide the streams "+status.JoinFirst(others, 3, ", ")+". "+seeExistingStreams)
	} else if !c.usesCookieKey {
		s.warn("the servers ask for no login, so anybody who reaches them can act as a node", "to see the accounts that they should have, run: "+s.line("cookie", "creds", "--stanza"))
	}
	return false, nil
}

const hintAccounts = "add the accounts above to the configuration of each NATS server, and restart the servers, one at a time"

// printAccounts prints nothing else on standard output, so that the user can save it as a file for the servers.
func (s *setup) printAccounts(cookie cookieSource) error {
	keys, _, err := cookie.authorities(s.cluster)
	if err != nil {
		return err
	}
	return printf(s.command, "%s", keys.Stanza(domainPrefix(s.domain), false))
}

// askForAccounts ends the first "regent init".
func (s *setup) askForAccounts(ctx context.Context, file string) error {
	err := s.printAccounts(s.cookie)
	next := "Next, " + hintAccounts + ". The accounts have no secret. Then run again:"
	if others := s.probeDefaultAccount(ctx); len(others) > 0 {
		next = fmt.Sprintf("DON'T ADD THESE ACCOUNTS: they would hide the streams in the servers' default account: %s.\n%s.\nTo use the default account, in which all clients can control the cluster, leave the accounts out and run again:",
			status.JoinFirst(others, 3, ", "), seeExistingStreams)
	}
	fmt.Fprintf(s.command.ErrOrStderr(), "%s has the cookie and the configuration of %s. The node does not run yet.\n%s\n%s\n  %sregent init %s%s\n",
		s.dir, s.self, natsNeeds, next, s.sudo, shellWords([]string{file}), s.dirFlag)
	return err
}

const (
	defaultAccount     = "$G"
	seeExistingStreams = `See "If your servers already have streams" in docs/nats.md`
)

// probeDefaultAccount finds nothing if the servers don't run yet, or ask for a login.
func (s *setup) probeDefaultAccount(ctx context.Context) []string {
	try := s.target
	try.quiet = true
	c, err := try.dial(ctx, forFullAccess)
	if err != nil {
		return nil
	}
	defer c.close()
	return s.streamsInDefaultAccount(ctx, c)
}

// streamsInDefaultAccount returns the streams of other clients, if the connection is in the default account.
// A server turns JetStream off for that account as soon as it has another one.
func (s *setup) streamsInDefaultAccount(ctx context.Context, c *client) (names []string) {
	if doctor.AccountOf(ctx, c.nc).ID != defaultAccount {
		return nil
	}
	js, err := jetstream.New(c.nc)
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, reachMax)
	defer cancel()
	for name := range js.StreamNames(ctx).Name() {
		if name != "KV_regent_"+s.cluster && name != "regent_"+s.cluster+"_events" {
			names = append(names, name)
		}
	}
	return names
}
