package embeddedtest

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/embedded"
)

// memberEnv is the environment variable that turns a process into a server. It holds a
// memberConfig.
const memberEnv = "REGENT_EMBEDDEDTEST_MEMBER"

// The messages between a member and its test. Each is one line.
const (
	sayReady = "ready"
	sayStop  = "stop"
)

type memberConfig struct {
	Name          string
	Cookie        string
	DataDir       string
	ClientListen  string
	ClusterListen string
	Voters        []embedded.Peer
	Lease         time.Duration
	Files         uint64 // limit on open files; 0 keeps the test's limit
	Idle, Talking bool
}

// A member runs the test binary itself. So tests that kill servers need no extra build step.
func init() {
	text, ok := os.LookupEnv(memberEnv)
	if !ok {
		return
	}
	if err := member(text); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

// member runs a server until the test tells it to stop or has ended.
func member(text string) error {
	var c memberConfig
	if err := json.Unmarshal([]byte(text), &c); err != nil {
		return fmt.Errorf("configuration: %w", err)
	}
	s, err := c.start()
	if err != nil {
		return err
	}
	if c.Idle {
		saveCPU()
	}
	if c.Talking {
		if err := startTalking(s, c.Name); err != nil {
			return err
		}
	}
	fmt.Println(sayReady)
	line, err := bufio.NewReader(os.Stdin).ReadString('\n')
	if err != nil || line != sayStop+"\n" {
		return fmt.Errorf("the test is gone: %q, %w", line, err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), stopMax)
	defer cancel()
	return s.Shutdown(ctx)
}

func (c *memberConfig) start() (*embedded.Server, error) {
	if err := limitFiles(c.Files); err != nil {
		return nil, err
	}
	cookie, err := cred.NewCookie(c.Cookie, false)
	if err != nil {
		return nil, err
	}
	a, err := cred.Derive(cookie, ClusterName)
	if err != nil {
		return nil, err
	}
	return embedded.Start(context.Background(), embedded.Options{
		Name:          c.Name,
		Authority:     a,
		DataDir:       c.DataDir,
		ClientListen:  c.ClientListen,
		ClusterListen: c.ClusterListen,
		Voters:        c.Voters,
		Lease:         c.Lease,
		Logger:        slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelInfo})),
	})
}
