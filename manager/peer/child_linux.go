package peer

// This file is the main function of the child.

import (
	"context"
	"encoding/gob"
	"encoding/json"
	"log/slog"
	"os"
	"os/signal"
	"runtime/debug"
	"sync/atomic"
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

var wantsChild atomic.Bool

// Main never returns in the child. In the program, it lets each later Run start a child.
func Main() {
	if parent, ok := samehost.StartedAs(childName); ok {
		runChild(parent)
		os.Exit(0)
	}
	firstprocess.Main() // the child must outlive the program, to report its crash
	wantsChild.Store(true)
}

// Place says where the node of this program runs.
func Place() program.Place {
	if wantsChild.Load() {
		return program.InChild
	}
	return program.InProgram
}

func runChild(parent int) {
	// systemd and pkill signal all processes of the program, and only the program knows what they mean.
	signal.Ignore(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGPIPE, syscall.SIGTSTP)
	for fd := samehost.SocketFD; fd <= stderrFD; fd++ {
		unix.CloseOnExec(fd)
	}
	leash, err := receiveLeash(samehost.SocketFD)
	if err != nil {
		return
	}
	_ = unix.SetNonblock(samehost.SocketFD, true) // so Go opens its poller now, which the thread of the leash must have too
	socket := os.NewFile(samehost.SocketFD, "program")
	keepLeash(leash)
	f := newFunctions(parent, newOutbox(socket), os.NewFile(stderrFD, "stderr"))
	_ = debug.SetCrashOutput(f.stderr, debug.CrashOptions{}) // a program may have closed its stderr
	f.out.send(toProgram{})

	messages := json.NewDecoder(socket)
	var first toNode
	if messages.Decode(&first) != nil {
		return
	}
	f.level.Set(first.Level)
	f.endsProgram = first.EndsProgram
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	go f.listen(messages, stop)
	go func() {
		for range time.Tick(aliveEvery) {
			<-f.out.send(toProgram{})
		}
	}()
	log := slog.New(logSender{to: gob.NewEncoder(os.NewFile(logFD, "log")), level: &f.level})
	err = runForProgram(ctx, *first.Settings, f, log)
	<-f.out.send(toProgram{Ended: err.Error()})
}

// runForProgram always returns an error, which says why the node has ended.
func runForProgram(ctx context.Context, s Settings, f *functions, log *slog.Logger) error {
	o, err := s.options(f.endsProgram, f.isLate)
	if err != nil {
		return err
	}
	o.Logger = log

	// After a crash, a supervisor may restart the program while its earlier node still closes its session.
	for giveUp := time.Now().Add(firstprocess.OrphanMax + time.Second); ; {
		v := &viewer{settings: s, show: func(v View) { f.out.send(toProgram{View: &v}) }}
		for _, fn := range s.Functions {
			o.Apps[fn.Name] = v.app(f.call)
		}
		if v.node, err = manager.New(o); err != nil {
			return err
		}
		exit, stoodStill := runUntilOrphaned(ctx, v, f)
		if stoodStill {
			v.show(View{})
			if f.awaitWord(ctx) {
				continue
			}
		}
		if exit.Code != manager.ExitDuplicate || async.Closed(v.node.Connected()) || time.Now().After(giveUp) || !async.Sleep(ctx, 100*time.Millisecond) {
			return errorOf(exit)
		}
	}
}

// runUntilOrphaned also stops the node when the program is gone. The node then closes its session, so others take over at once.
// It does the same for a program that stands still, because that could not run a function.
func runUntilOrphaned(ctx context.Context, v *viewer, f *functions) (_ manager.Exit, stoodStill bool) {
	untilStop, stop := context.WithCancel(ctx)
	untilEnd, end := context.WithCancel(context.Background()) // a program can also stand still while its node stops
	note := func(why string) {
		v.node.Unstable().Note(audit.Event{Type: audit.Command, Node: v.node.Name(), Warning: true, Detail: "the node stops, because its program " + why})
	}
	watched := async.Go(func() {
		defer stop()
		limit := v.settings.Timing.SilenceMax()
		for f.awaitSilence(untilEnd, limit) {
			if !v.node.Unstable().IsAlone() {
				note("stands still")
				stoodStill = true
				stop() // first, so that the node calls no function again
				f.abandon(limit)
			}
		}
		if async.Closed(f.gone) {
			note("has crashed or was killed")
		}
	})
	exit := v.run(untilStop)
	end()
	<-watched
	return exit, stoodStill
}
