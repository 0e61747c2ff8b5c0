package main

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/regent/regent/tests/chaos/trace"
)

// instanceVariable is the environment variable that passes the instance's ID to
// a child process.
const instanceVariable = "CHAOS_INSTANCE"

// tickEvery is how often a process reports that it is still running.
const tickEvery = 20 * time.Millisecond

// runApp runs the test app until it gets SIGTERM or the recorder exits.
func runApp(socket string) error {
	begun := trace.Now()
	told := make(chan os.Signal, 1)
	signal.Notify(told, syscall.SIGTERM)
	h := hello(begun)
	conn, err := net.Dial("unixpacket", socket)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	text, err := json.Marshal(h)
	if err != nil {
		return err
	}
	if _, err := conn.Write(text); err != nil {
		return err
	}
	if h.Role == trace.Leader {
		if err := bearChild(socket, h.Instance); err != nil {
			return err
		}
	}
	ticks := time.NewTicker(tickEvery)
	defer ticks.Stop()
	for {
		select {
		case <-told:
			return nil
		case <-ticks.C:
			if _, err := conn.Write([]byte(strconv.FormatInt(int64(trace.Now()), 10))); err != nil {
				return err
			}
		}
	}
}

// bearChild starts a child in the same process group. The node must kill the child, too.
func bearChild(socket, instance string) error {
	child := exec.Command("/proc/self/exe", "app", socket)
	child.Env = append(os.Environ(), instanceVariable+"="+instance)
	if err := child.Start(); err != nil {
		return fmt.Errorf("child: %w", err)
	}
	go func() { _ = child.Wait() }()
	return nil
}

func hello(begun trace.Instant) trace.Hello {
	h := trace.Hello{
		At: begun, Role: trace.Child, Instance: os.Getenv(instanceVariable),
		App: os.Getenv("REGENT_APP"), Node: os.Getenv("REGENT_NODE"), Session: os.Getenv("REGENT_SESSION"),
		Start: os.Getenv("REGENT_START_TYPE"), From: os.Getenv("REGENT_START_FROM"),
	}
	h.Epoch, _ = strconv.ParseUint(os.Getenv("REGENT_EPOCH"), 10, 64)
	if h.Instance == "" {
		h.Role, h.Instance = trace.Leader, rand.Text()
	}
	return h
}
