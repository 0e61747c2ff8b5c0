package doctor

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/node"
)

// sharedAccount is the default NATS account, for users who are not assigned to an account.
const sharedAccount = "$G"

// Accounts checks that an app can't reach the account of the nodes. Without the app's connection, it
// checks only the account of the nodes.
func Accounts(ctx context.Context, nodes, app *nats.Conn, cluster bus.Cluster) Check {
	const name, hint = "accounts", "give the cluster its own accounts, and move its records there. First read docs/nats.md, If your servers already have streams"
	ours := AccountOf(ctx, nodes)
	switch {
	case ours.ID == sharedAccount:
		return warning(name, hint, "the nodes are in the account %s, together with all NATS users that have no account. These users can control the cluster", ours)
	case app == nil && ours.ID == "":
		return skipped(name, "this login may not ask which NATS account it belongs to")
	case app == nil:
		return ok(name, "the nodes are in %s. To check that an app can't reach this account, add --app-context NAME", ours)
	}
	theirs := AccountOf(ctx, app)
	heard, err := receivesFrom(ctx, nodes, app, probeSubjects(cluster))
	asPerson := strings.HasPrefix(theirs.Name, cred.ExternalAccount(string(cluster), "")+"/")
	switch {
	case err != nil:
		return failed(name, hintUnreachable, "can't test the accounts: %v", err)
	case heard || asPerson || ours.ID != "" && ours.ID == theirs.ID:
		return failed(name, hint+"; and give each app an account, as docs/nats.md shows", "the app reaches the account of the nodes: it can control the cluster")
	case ours.ID == "" || theirs.ID == "":
		return warning(name, "allow both users to publish to $SYS.REQ.USER.INFO", "a message of the app does not reach the nodes, but the server does not say which accounts they are in")
	}
	return ok(name, "the app is in %s and does not reach the nodes in %s", theirs, ours)
}

// Account is an account of a NATS server.
type Account struct {
	ID   string `json:"account"` // empty: unknown
	Name string `json:"account_name"`
}

// user is what a server tells a connection about its login.
type user struct {
	Account
	Permissions struct{ Publish struct{ Allow []string } } // an empty list allows all
}

func (a Account) String() string { return cmp.Or(a.Name, a.ID) }

// AccountOf returns the account of a connection.
func AccountOf(ctx context.Context, nc *nats.Conn) Account { return userOf(ctx, nc).Account }

func userOf(ctx context.Context, nc *nats.Conn) user {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var info struct {
		Data user `json:"data"`
	}
	msg, err := nc.RequestWithContext(ctx, "$SYS.REQ.USER.INFO", nil)
	if err != nil || json.Unmarshal(msg.Data, &info) != nil {
		return user{}
	}
	info.Data.Name = info.Data.String() // nats-server 2.12.0 sends no name. Without an operator, the ID is the name
	return info.Data
}

// probeSubjects returns subjects of the cluster that an account could import. They name a node that does
// not exist, so nobody acts on them.
func probeSubjects(cluster bus.Cluster) []string {
	nobody := node.Name(rand.Text() + "@doctor")
	subjects := []string{cluster.Messages(nobody)}
	for _, verb := range service.Verbs() {
		subjects = append(subjects, cluster.API(nobody, verb), cluster.APIAs(nobody, verb, "doctor"))
	}
	return subjects
}

// receivesFrom reports whether the connection "to" receives a message that "from" publishes. It waits up
// to a second, because the connections may use different servers.
func receivesFrom(ctx context.Context, to, from *nats.Conn, subjects []string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	heard := make(chan *nats.Msg, len(subjects))
	for _, subject := range subjects {
		if _, err := to.ChanSubscribe(subject, heard); err != nil {
			return false, err
		}
	}
	err := to.FlushWithContext(ctx)
	for _, subject := range subjects {
		publishErr := from.Publish(subject, nil) // also after an error: a message that arrives is the worse news
		err = cmp.Or(err, publishErr)
	}
	select {
	case <-heard:
		return true, nil
	case <-ctx.Done():
		return false, err
	}
}
