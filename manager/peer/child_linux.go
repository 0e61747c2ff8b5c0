package peer

// This file is the main function of the child. It runs before the program's own main, and never lets that begin.

import (
	"context"
	"encoding/gob"
	"encoding/json"
	"log/slog"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/firstprocess"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/applying/program"
	"github.com/regent/regent/policy/audit"
)

func init() {
	if parent, ok := samehost.StartedAs(childName); ok {
		runChild(parent)
		os.Exit(0)
	}
	if _, ok := samehost.StartedAs(sweeperName); ok {
		runSweeper()
		os.Exit(0)
	}
}

// ignoreSignals leaves their meaning to the program. systemd and pkill signal all its processes.
func ignoreSignals() {
	signal.Ignore(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGPIPE, syscall.SIGTSTP)
}

func runChild(parent int) {
	ignoreSignals()
	for fd := samehost.SocketFD; fd <= stderrFD; fd++ {
		unix.CloseOnExec(fd)
	}
	leash, err := receiveLeash(samehost.SocketFD)
	if err != nil {
		return
	}
	_ = unix.SetNonblock(samehost.SocketFD, true) // so Go opens its poller now, which the thread of the leash must have too
	socket := os.NewFile(samehost.SocketFD, "program")
	sweeper, lifeline, err := newSweeper()
	if err != nil {
		<-newOutbox(socket).send(toProgram{Ended: "the child could not prepare its sweeper: " + err.Error()})
		return
	}
	keepLeash(leash, lifeline)
	f := newFunctions(parent, newOutbox(socket), os.NewFile(stderrFD, "stderr"), sweeper)
	_ = debug.SetCrashOutput(f.stderr, debug.CrashOptions{}) // a program may have closed its stderr
	if err := checkHold(parent); err != nil {
		<-f.out.send(toProgram{Ended: "the child could not hold the program still: " + err.Error()})
		return
	}
	f.out.send(toProgram{})

	messages := json.NewDecoder(socket)
	var first toNode
	if messages.Decode(&first) != nil {
		return
	}
	f.level.Set(first.Level)
	f.family.trail = first.Trail
	f.family.marked.mark = first.Mark
	manager.Protect()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	trail := os.NewFile(trailFD, "trail")
	go f.listen(messages, trail, stop)
	log := slog.New(logSender{to: gob.NewEncoder(os.NewFile(logFD, "log")), level: &f.level})
	go sweeper.keep(trail, log)
	err = runForProgram(ctx, *first.Settings, f, log)
	<-f.out.send(toProgram{Ended: err.Error()})
}

// runForProgram always returns an error, which says why the node has ended.
func runForProgram(ctx context.Context, s Settings, f *functions, log *slog.Logger) error {
	o, timing, err := s.options(program.InChild)
	if err != nil {
		return err
	}
	o.Logger = log
	o.EndProgram = f.kill
	go f.watchSilence(timing.SilenceMax())

	// After a crash, a supervisor may restart the program while its earlier node still closes its session.
	for giveUp := time.Now().Add(firstprocess.OrphanMax + time.Second); ; {
		v := &viewer{show: func(v View) { f.out.send(toProgram{View: &v}) }}
		for _, fn := range s.Functions {
			o.Apps[fn.Name] = func() manager.Application {
				v.refresh()
				return &standIn{functions: f, log: o.Logger.With("app", fn.Name), stopTimeout: timing.StopTimeout()}
			}
		}
		if v.node, err = manager.New(o); err != nil {
			return err
		}
		exit, wasIdle := runUntilOrphaned(ctx, v, f)
		if wasIdle && f.awaitWord(ctx) {
			continue
		}
		if exit.Code != manager.ExitDuplicate || async.Closed(v.node.Connected()) || time.Now().After(giveUp) || !async.Sleep(ctx, 100*time.Millisecond) {
			return errorOf(exit)
		}
	}
}

// runUntilOrphaned also stops the node when the program is gone. The node then closes its session, so others take over at once.
// It does the same for a program that stands still without a function, because that could not take one.
func runUntilOrphaned(ctx context.Context, v *viewer, f *functions) (_ manager.Exit, wasIdle bool) {
	ctx, stop := context.WithCancel(ctx)
	watched := async.Go(func() {
		defer stop()
		why := "has crashed or was killed"
		select {
		case <-ctx.Done():
			return
		case <-f.gone:
		case <-f.stillAndIdle:
			why = "stands still"
			wasIdle = true
		}
		v.node.Unstable().Note(audit.Event{Type: audit.Command, Node: v.node.Name(), Warning: true, Detail: "the node stops, because its program " + why})
	})
	exit := runAndShow(ctx, v)
	stop()
	<-watched
	return exit, wasIdle
}
