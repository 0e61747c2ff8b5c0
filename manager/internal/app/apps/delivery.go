package apps

// What does a node do with a file from "regent apply FILE"?

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/manager/local"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/applying"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/config"
)

// reception is a Reloader's state for deliveries.
type reception struct {
	mu   sync.Mutex
	desk applying.Desk

	// writing is locked while the file changes. Another command can take the node meanwhile, but its check waits.
	writing  sync.Mutex
	replaced replacement
	filing   sync.Mutex // locked while the copies beside the file change, which a boot and a reload do too

	delivered atomic.Bool // the next apply is that of a file which all nodes get
}

// replacement is a node's file with its present content, and the content that a command offers.
type replacement struct {
	configFile
	tenure   int // of the command that has installed it
	old, new []byte
	sides    sideFiles // before the install
}

// Receive carries out one step. The caller has made sure that it comes from somebody with the cookie.
func (r *Reloader) Receive(ctx context.Context, step applying.Request) (a applying.Answer) {
	a, done := r.reception.admit(step)
	if done {
		return a
	}
	r.reception.writing.Lock()
	defer r.reception.writing.Unlock()
	tenure, holds := r.reception.holds(step.Command)
	if step.Step != applying.Check && !holds {
		return applying.Answer{Busy: true}
	}
	switch step.Step {
	case applying.Check:
		return r.check(ctx, step)
	case applying.Install:
		r.reception.delivered.Store(true)
		return r.install(step, tenure)
	case applying.Undo:
		r.reception.delivered.Store(false)
		return r.undo(step, tenure)
	}
	return applying.Answer{Refusal: "this node does not know the step " + string(step.Step), Hint: "upgrade the node"}
}

// admit checks the ticket, and does the steps that need no disk.
func (e *reception) admit(step applying.Request) (a applying.Answer, done bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	switch now := samehost.Boottime(); {
	case step.Step == applying.Greet:
		a.Ticket = rand.Text()
		e.desk.Issue(a.Ticket, now)
	case !e.desk.Redeem(step.Ticket, now):
		a.Refusal, a.Hint = "the request is too old, or the node has restarted", "run the command again"
	case step.Step == applying.Hold:
		a.Busy = !e.desk.Hold(step.Command, now)
	case step.Step == applying.Release:
		e.desk.Release(step.Command)
	default:
		return a, false
	}
	return a, true
}

func (e *reception) holds(command string) (tenure int, ok bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.desk.Tenure(), e.desk.Holds(command)
}

// offer is what a node makes of a file. Without next, the answer is final.
type offer struct {
	replacement
	name   string // of the file, as in the node's flags
	open   bool   // the present file has remote_apply
	next   *config.Config
	answer applying.Answer
}

// loads has the latest results of Config.LoadAgain. Each step of an apply needs the present files and the new ones.
type loads struct{ newer, older atomic.Pointer[config.Config] }

func (l *loads) again(c *config.Config, read config.Reader) (*config.Config, error) {
	newer := l.newer.Load()
	loaded, err := c.LoadAgain(read, time.LoadLocation, newer, l.older.Load())
	if err == nil && loaded != newer {
		l.older.Store(newer)
		l.newer.Store(loaded)
	}
	return loaded, err
}

// consider gives up if the disk hangs.
func (r *Reloader) consider(file []byte) offer {
	result := make(chan offer, 1)
	if err := samehost.AwaitDisk(readFileMax, func() error { result <- r.read(file); return nil }); err != nil {
		return offer{answer: applying.Answer{Refusal: err.Error()}}
	}
	return <-result
}

// read loads the node's files with the new one in its place. It does not even parse a file that the node does not accept.
func (r *Reloader) read(file []byte) (o offer) {
	refuse := func(hint, format string, args ...any) offer {
		return offer{answer: applying.Answer{Refusal: fmt.Sprintf(format, args...), Hint: hint}}
	}
	used := r.Agent.Config()
	if r.ReadConfig == nil || len(used.Files()) == 0 {
		return o
	}
	contents, sums := map[string][]byte{}, map[string]string{}
	present, err := r.loads.again(used, func(name string) (_ []byte, err error) {
		contents[name], err = readRegular(name)
		sums[name] = applying.Sum(contents[name])
		return contents[name], err
	})
	if err != nil {
		positions, _ := config.DescribeErrors(err) // a message may quote a secret, and this node may lack remote_apply
		o = refuse("correct the file on that machine", "the present file has an error: %s", positions[0])
		o.answer.Edited = r.editedFile()
		return o
	}
	name, accepts := applying.Target(present, sums, file)
	if !accepts && r.Hidden { // such a node has files of its own
		return o
	} else if !accepts {
		return refuse("add that line to the file on each machine, once. Or copy your file to all machines, and run regent apply without FILE", "the present file lacks remote_apply: true")
	}
	if o.configFile, err = findConfigFile(name); err != nil {
		return refuse("", "%v", err)
	}
	o.open, o.name, o.old, o.new = present.RemoteApply, name, contents[name], file
	o.answer = applying.Answer{Path: o.path, Present: sums[name]}
	if last := o.readSide(applying.AppliedSuffix); last != nil {
		o.answer.Applied = applying.Sum(last)
	}
	o.next, err = r.loads.again(present, func(other string) ([]byte, error) {
		if other == name {
			return file, nil
		}
		return readRegular(other)
	})
	if err != nil {
		o.answer.Errors = aboutFile(err, name)
	} else if err := o.tryIfNew(); err != nil {
		return refuse("let the node's user own the file, and write to its directory", "the node can't replace %s: %v", o.path, err)
	} else {
		o.answer.Closes = present.RemoteApply && !o.next.RemoteApply
	}
	return o
}

// warnings returns those of "regent config check" on this machine.
func (o offer) warnings() (texts []string) {
	jobs := applying.JobWarnings(o.name, o.next, time.Now(), local.UnitRestart)
	for _, w := range slices.Concat(o.next.Warnings, jobs) {
		texts = append(texts, aboutFile(w, o.name)...)
	}
	return texts
}

func (p replacement) tryIfNew() error {
	if bytes.Equal(p.old, p.new) {
		return nil
	}
	return p.try(p.new)
}

// aboutFile returns the messages of an error. They don't name the file that is replaced, because the user knows it by another name.
func aboutFile(err error, name string) []string {
	_, messages := config.DescribeErrors(err)
	for i, m := range messages {
		if rest, ok := strings.CutPrefix(m, name+":"); ok {
			messages[i] = ":" + rest
		}
	}
	return messages
}

// check says what a reload would do with the file. Unlike show(), it leaves no plan that somebody could confirm.
func (r *Reloader) check(ctx context.Context, step applying.Request) applying.Answer {
	o := r.consider(step.File)
	a, c, keys := o.answer, o.next, r.Roster.Keys.Get()
	if a.Cookie = keys.Fingerprint(); c == nil {
		return a
	}
	for _, refusal := range r.refusals(c) {
		a.Errors = append(a.Errors, aboutFile(refusal.Diagnostic, o.name)...)
	}
	if len(a.Errors) > 0 {
		return a
	}
	plan, err := r.Plan(c)
	var trial applying.Trial
	if err == nil {
		trial, err = r.TryBoot(ctx, c)
	}
	if err = cmp.Or(err, trial.Refusal()); err != nil {
		if a.Errors, _ = config.DescribeErrors(err); o.open {
			a.Errors = aboutFile(err, o.name)
		}
		return a
	}
	a.Boot = &trial
	if o.open {
		a.Notes = o.warnings()
	}
	for i := range plan.Changes {
		if !o.open { // such a node tells no more than at a reload
			plan.Changes[i].Detail = ""
		}
	}
	a.Changes, a.Files = plan.Changes, r.survey(r.withOwnJobs(c), plan)
	a.InUse = r.ownSettings(r.Agent.Config()).Hashed(keys.Hasher())
	return a
}

func (r *Reloader) install(step applying.Request, tenure int) applying.Answer {
	o := r.consider(step.File)
	inPlace := bytes.Equal(o.old, o.new) // another node may share the file, or the user has edited it
	switch {
	case o.next == nil:
		return applying.Answer{Refusal: cmp.Or(o.answer.Refusal, "its files have changed since the check"), Hint: o.answer.Hint}
	case inPlace && !applying.Lacks(o.answer, step.File):
		return applying.Answer{}
	case !inPlace && o.answer.Present != step.Base:
		return applying.Answer{Refusal: "somebody has changed " + o.path + " since the check", Hint: "run the command again"}
	}
	r.reception.filing.Lock()
	o.tenure, o.sides = tenure, o.readSides()
	r.reception.replaced = o.replacement
	err := o.replace()
	r.reception.filing.Unlock()
	return r.noteWrite(err, "installed a new configuration file")
}

// undo succeeds only if the node does not have the command's file afterwards.
func (r *Reloader) undo(step applying.Request, tenure int) applying.Answer {
	p := r.reception.replaced
	if p.tenure != tenure { // the node has restarted, or another command was here, or the install has not happened
		if now := r.consider(step.File).answer.Present; now == "" || now == applying.Sum(step.File) {
			return applying.Answer{Refusal: "the node can't put its old file back"}
		}
		return applying.Answer{}
	}
	r.reception.filing.Lock()
	defer r.reception.filing.Unlock()
	now, err := readRegular(p.path)
	switch {
	case bytes.Equal(p.old, p.new): // only the copies have changed
	case err == nil && bytes.Equal(now, p.new):
		err = p.put("", p.old)
	case err == nil && !bytes.Equal(now, p.old):
		err = errors.New("somebody has changed " + p.path + " meanwhile")
	}
	if err == nil {
		err = p.restoreSides(p.sides)
	}
	return r.noteWrite(err, "put the earlier configuration file back")
}

// noteWrite writes what has happened into the history, which also puts it into the log.
func (r *Reloader) noteWrite(err error, done string) applying.Answer {
	if err != nil {
		return applying.Answer{Refusal: err.Error()}
	}
	r.Agent.Note(audit.Event{Type: audit.Config, Node: r.Roster.Self, Detail: "regent apply has " + done})
	return applying.Answer{}
}
