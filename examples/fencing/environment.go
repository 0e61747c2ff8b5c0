package main

import (
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
)

// environment is what regent tells the process of an app.
type environment struct {
	app, cluster, node string
	epoch              uint64
	args               struct {
		Replicas int `json:"replicas"` // replicas of the ledger
	}
}

func readEnvironment() (e environment, err error) {
	e.app, e.cluster, e.node = os.Getenv("REGENT_APP"), os.Getenv("REGENT_CLUSTER"), os.Getenv("REGENT_NODE")
	if e.epoch, err = strconv.ParseUint(os.Getenv("REGENT_EPOCH"), 10, 64); err != nil {
		return e, fmt.Errorf("no epoch: regent has to start this program (%w)", err)
	}
	if err := json.Unmarshal([]byte(os.Getenv("REGENT_ARGS")), &e.args); err != nil {
		return e, fmt.Errorf("REGENT_ARGS: %w", err)
	}
	return e, nil
}

// subject returns one of the app's own subjects. The app's name may contain
// only letters, digits, _ and -, because regent escapes all other characters.
func (e environment) subject(part string) string {
	return "regent." + e.cluster + ".app." + e.app + "." + part
}

// stream returns the name of a stream that the app may create.
func (e environment) stream() string { return "regent_" + e.cluster + "_app_" + e.app }

// connect uses the app's credentials. regent keeps these files as long as the app runs.
func (e environment) connect() (*nats.Conn, error) {
	return nats.Connect(os.Getenv("REGENT_NATS_URL"),
		nats.Name(fmt.Sprintf("%s epoch %d", e.app, e.epoch)),
		nats.UserCredentials(os.Getenv("REGENT_NATS_CREDS")),
		nats.RootCAs(os.Getenv("REGENT_NATS_CA")),
		nats.ClientCert(os.Getenv("REGENT_NATS_CERT"), os.Getenv("REGENT_NATS_KEY")),
		nats.CustomInboxPrefix(os.Getenv("REGENT_NATS_INBOX")),
		nats.MaxReconnects(-1), nats.IgnoreAuthErrorAbort(), nats.PingInterval(time.Second), nats.ReconnectWait(100*time.Millisecond))
}
