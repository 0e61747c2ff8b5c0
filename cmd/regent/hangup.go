package main

// This file says what SIGHUP does: a node reloads its files, and every other command ends.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy/config"
)

var runsNode atomic.Bool

// endOnHangup returns a context that SIGHUP ends, unless this process runs a node.
func endOnHangup(ctx context.Context) context.Context {
	if signal.Ignored(syscall.SIGHUP) { // under nohup, SIGHUP must stay ignored
		return ctx
	}
	ctx, cancel := context.WithCancel(ctx)
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	go func() {
		for range hangups {
			if !runsNode.Load() {
				break
			}
		}
		cancel()
	}()
	return ctx
}

// catchHangups keeps SIGHUP from ending this process. A signal that comes while the node starts waits in the channel.
func catchHangups() (_ <-chan os.Signal, stop func()) {
	runsNode.Store(true)
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	return hangups, func() { signal.Stop(hangups) }
}

// reloadOnHangup reloads the node after each signal, until ctx ends. The node logs the changes.
func (f *nodeFlags) reloadOnHangup(ctx context.Context, n *manager.Node, hangups <-chan os.Signal) {
	if !async.Receive(ctx, n.Connected()) {
		return
	}
	for async.Receive(ctx, hangups) {
		if f.ReadConfig == nil {
			f.Logger.Error("reload: nothing was changed: "+readsNoFiles, "hint", "restart the node")
			continue
		}
		c, err := runInterruptibly(ctx, f.ReadConfig)
		if err == nil {
			// Don't wait for the restarts: the next signal may bring the fix for an app that hangs in its start.
			noWait, cancel := context.WithCancel(ctx)
			cancel()
			_, err = n.Unstable().Reload(noWait, c)
		}
		if err != nil && ctx.Err() == nil && !errors.Is(err, context.Canceled) && !errors.Is(err, manager.ErrStartFailed) {
			f.Logger.Error("reload: nothing was changed", "err", err, "hint", "fix the file, and reload again")
		}
	}
}

// rereader returns the function for Options.ReadConfig, or nil if a file is a pipe, which can be read only once.
func (f *nodeFlags) rereader(hosts map[string]string) func() (*config.Config, error) {
	if slices.ContainsFunc(f.config, isSpecialFile) {
		return nil
	}
	read := func(path string) ([]byte, error) {
		if isSpecialFile(path) {
			return nil, fmt.Errorf("%s is not a regular file", path)
		}
		return unstable.ReadConfigFile(path)
	}
	var latest atomic.Pointer[config.Config]
	return func() (*config.Config, error) {
		if last := latest.Load(); last != nil {
			c, err := last.LoadAgain(read, time.LoadLocation, last)
			latest.Store(cmp.Or(c, last))
			return c, err
		}
		c, err := config.LoadWithZones(read, time.LoadLocation, f.config, f.params)
		if err == nil {
			c.OverrideHosts(hosts)
			latest.Store(c)
		}
		return c, err
	}
}

func isSpecialFile(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular()
}
