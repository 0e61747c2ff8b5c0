package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// What is wrong with an app itself?

// outage adds at most one reason why the app does not serve its clients.
func (f *finder) outage(a *status.App) {
	t := trouble.Trouble{App: a.Name, Node: a.Node}
	switch {
	case isDoomed(f.Document, a):
		t.Kind = trouble.LeaseEnds
		t.Text = fmt.Sprintf("%s still runs, but %s", a.Name, doomedWords(a))
	case a.IsFailedSingleton():
		t.Kind = trouble.SingletonFailed
		t.Text = fmt.Sprintf("%s has failed at %s: %s", a.Name, f.TimeText(a.Since), a.Error)
	case a.IsInterrupted():
		t.Kind = trouble.Interrupted
		if a.Singleton { // it is in a crash loop
			t.Kind = trouble.SingletonFailed
		}
		t.Text, t.Advice, _ = strings.Cut(fmt.Sprintf("%s is %s", a.Name, a.Check), ". ")
	case a.State == status.AppRunning && a.Announce.IsAwaited(): // that also explains a port that no node reaches
		t.Kind = trouble.Unannounced
		t.Text = fmt.Sprintf("%s: it runs on %s, but its clients may go elsewhere. %s", a.Name, a.Node, announceText(a))
		t.Advice = toRepairAnnounce(a)
	case len(a.Unreachable) > 0:
		t.Kind = trouble.Unreachable
		t.Text = fmt.Sprintf("%s: it runs on %s, but %s", a.Name, a.Node, status.NoConnection(a.Unreachable))
		t.Advice = fmt.Sprintf("Check the firewall there. If the port is closed on purpose, run: regent reset %s --forget-ports", a.Name)
	case sitsOutRehearsal(f.Document, a):
		return
	case awaitsRestore(f.Document, a):
		t.Kind = trouble.Restoring
		t.Text = fmt.Sprintf("%s is stopped for a restore of its data", a.Name)
		first := append(unhalted(f.Document, a.Group()), a.Name)[0] // the same advice for all members gives one line
		t.Advice = fmt.Sprintf("If regent restore no longer runs, run it again, and then run: regent start %s", first)
	case f.Lacks(a):
		t.Kind = trouble.AppDown
		if a.IsChanging() {
			t.Kind = trouble.AppChanging
		}
		t.Text = fmt.Sprintf("%s %s", a.Name, f.outageWords(a))
		t.Diagnosis = f.diagnose(a)
	default:
		return
	}
	f.add(t)
}

// sitsOutRehearsal reports whether a job only waits until its app is back from a standby.
func sitsOutRehearsal(d *status.Document, job *status.App) bool {
	service := d.FindApp(job.Follows)
	return service != nil && service.Rehearsing && job.State == status.AppWaiting
}

// required adds the outage of a name that must run, where outage finds none.
func (f *finder) required(name policy.App) {
	runs := slices.ContainsFunc(f.Apps, func(a status.App) bool { return a.Name == name && a.State == status.AppRunning })
	t := trouble.Trouble{Kind: trouble.Required, App: name, Text: fmt.Sprintf("%s runs nowhere", name)}
	if a := f.FindApp(name); a == nil {
		t.Text += ", and the status does not list that name"
		t.Advice = "See: regent status"
	} else if runs || f.Lacks(a) {
		return
	}
	f.add(t)
}

// outageWords follow the name of an app that should run.
func (f *finder) outageWords(a *status.App) string {
	const but = "should run, but "
	switch {
	case a.Cause == status.CauseStore && !f.Quorum.OK && a.Since == 0: // an unread record may say that it is stopped
		return "does not run, and there is no quorum"
	case a.Cause == status.CauseStore && (!f.Quorum.OK || a.State == status.AppBlocked):
		return but + "there is no quorum"
	case a.Cause == status.CausePaused:
		return but + "a pause holds its failover"
	case a.State == status.AppFailed:
		return but + "it has failed"
	case hasWrongData(a):
		return but + fmt.Sprintf("its data on %s is refused", a.Node)
	case a.State == status.AppBackoff:
		return but + "it has crashed, and waits for its next attempt"
	case a.Cause == status.CauseAwaitsData && a.Escaped.IsSet():
		return but + trouble.MayStillRun(a.Escaped.Escaped)
	case a.Cause == status.CauseAwaitsData:
		return but + fmt.Sprintf("it waits for %s, which has its latest data", a.DataOn)
	case a.Cause == status.CauseEnded:
		return but + "it has ended by itself"
	}
	return but + "it is " + strings.ReplaceAll(string(a.State), "_", " ")
}

// diagnose says in one line what "regent why" says about an app that runs nowhere.
func (f *finder) diagnose(a *status.App) string {
	text := "should run, but runs nowhere: "
	switch { // the first two rules would send the reader to doctor, or repeat the trouble of the quorum
	case a.Cause == status.CauseNobody:
		text += fmt.Sprintf("no node of the list can run %s now", a.Name)
	case a.Cause == status.CauseStore && !f.Quorum.OK:
		text += "there is no quorum"
	default:
		text += ruleOf(a, f.Document)
	}
	if !f.Quorum.OK {
		return text
	}
	parts := []string{text}
	if a.Error != "" && !quotes(text, a.Error) {
		parts = append(parts, "("+a.Error+")")
	}
	for _, c := range a.Candidates {
		if c.Standing.Unable() && !quotes(a.Error, c.Error) {
			parts = append(parts, fmt.Sprintf("(%s: %s)", c.Node, explainNode(f.Document, a, c).Text))
		}
	}
	return strings.Join(parts, " ")
}

// quotes reports whether a reader of text has seen part already.
func quotes(text, part string) bool { return part != "" && strings.Contains(text, part) }

func toSeeLogs(a *status.App) string { return "See: regent logs " + string(a.Name) }

func (f *finder) checks(a *status.App) {
	if a.State != status.AppRunning {
		return
	}
	add := func(kind trouble.Kind, text string) {
		f.add(trouble.Trouble{Kind: kind, App: a.Name, Node: a.Node, Text: fmt.Sprintf("%s: %s", a.Name, text), Advice: toSeeLogs(a)})
	}
	if a.Check != "" && !a.Interrupted {
		add(trouble.Unhealthy, a.Check)
	}
	if a.Ineligible != "" {
		add(trouble.OwnerIneligible, ineligibleText(a))
	}
	if a.AnnounceError != "" && !a.Announce.IsAwaited() {
		text := fmt.Sprintf("%s: its clients were pointed at %s. %s", a.Name, a.Node, announceText(a))
		f.add(trouble.Trouble{Kind: trouble.AnnounceFails, App: a.Name, Node: a.Node, Text: text, Advice: toRepairAnnounce(a)})
	}
}

func announceText(a *status.App) string {
	if a.AnnounceError == "" {
		return "The command announce has not ended yet"
	}
	return "The command announce fails: " + strings.TrimSuffix(status.OneLine(a.AnnounceError), ".")
}

func toRepairAnnounce(a *status.App) string {
	if a.AnnounceError == "" {
		return "Wait for it"
	}
	return fmt.Sprintf("The node keeps trying. If that does not help, run the command by hand on %s, with REGENT_APP and REGENT_NODE set", a.Node)
}

// crashes covers the time between two crashes. It names no node, because the app may move with each of them.
func (f *finder) crashes(a *status.App) {
	t := trouble.Trouble{App: a.Name, Advice: toSeeLogs(a)}
	restarts := fmt.Sprintf("%s runs, but has needed %s since it last ran well", a.Name, status.Counted(a.Restarts, "restart"))
	cured := a.LastExit != nil && a.LastExit.FailedStart // the latest start has succeeded
	switch {
	case a.State != status.AppRunning:
		return
	case a.CrashesElsewhere && a.Restarts == 0:
		return
	case a.CrashesElsewhere: // as after a move that has failed
		t.Kind, t.Text = trouble.Restarted, restarts+", all on other nodes"
	case a.Restarts > 1 && !cured:
		t.Kind, t.Text = trouble.Crashing, restarts+": it keeps crashing"
	case a.CrashesRecur:
		t.Kind, t.Text = trouble.CrashesRecur, fmt.Sprintf("%s runs, but keeps crashing", a.Name)
		t.Advice += ". If you have fixed the cause, run: regent reset " + string(a.Name)
	case a.Restarts > 0:
		t.Kind, t.Text = trouble.Restarted, restarts
	default:
		return
	}
	f.add(t)
}

func (f *finder) localCopies(a *status.App) {
	if len(a.DownOn) > 0 && a.ShouldRun() {
		text := fmt.Sprintf("%s should also run on %s, but does not", a.Name, status.Join(a.DownOn, ", "))
		f.addForEach(a.DownOn, trouble.Trouble{Kind: trouble.LocalCopyDown, App: a.Name, Text: text})
	}
}

func (f *finder) ended(a *status.App) {
	switch {
	case a.Ended && a.IsFunction():
		f.add(trouble.Trouble{
			Kind: trouble.SingletonEnded, App: a.Name,
			Text:   fmt.Sprintf("%s has returned without an error, and runs nowhere", a.Name),
			Advice: fmt.Sprintf("Start its program again. If its work is done, run: regent forget %s", a.Name),
		})
	case a.Ended && a.Singleton:
		f.add(trouble.Trouble{
			Kind: trouble.SingletonEnded, App: a.Name,
			Text:   fmt.Sprintf("%s has ended without an error, and runs nowhere", a.Name),
			Advice: fmt.Sprintf("Start its regent run again. If its work is done, run: regent forget %s", a.Name),
		})
	case a.Ended && !a.ShouldRun():
		f.add(trouble.Trouble{
			Kind: trouble.Ended, App: a.Name,
			Text:   fmt.Sprintf("%s has ended by itself, and stays stopped", a.Name),
			Advice: fmt.Sprintf("Run: regent start %s. If its work is done, run: regent stop %[1]s", a.Name),
		})
	}
}

// runs adds the troubles of a job.
func (f *finder) runs(a *status.App) {
	j := cmp.Or(a.Job, &status.Job{})
	if j.Overdue || j.ClockAhead {
		text, advice := f.delay(a)
		f.add(trouble.Trouble{Kind: trouble.JobOverdue, App: a.Name, Text: fmt.Sprintf("%s: %s", a.Name, text), Advice: advice})
	}
	if j.Trouble.Outcome != "" {
		advice := fmt.Sprintf("To try again, run: regent trigger %s", a.Name)
		if a.IsFunction() {
			advice = "See the log of its program. The next run that succeeds ends this warning"
		} else if !j.ClockAhead { // a reset would also repeat due times
			advice += fmt.Sprintf(". To accept it, run: regent reset %s", a.Name)
		}
		f.add(trouble.Trouble{Kind: trouble.JobFailed, App: a.Name, Text: fmt.Sprintf("%s: %s", a.Name, ResultText(f.Document, j.Trouble)), Advice: advice})
	}
}

// delay says why the next run of a job does not begin.
func (f *finder) delay(a *status.App) (text, advice string) {
	due := f.TimeText(a.Job.Next)
	overdue := fmt.Sprintf("the run due at %s is overdue", due)
	switch {
	case a.IsFunction() && a.Job.ClockAhead:
		return fmt.Sprintf("nothing is due before %s, because a clock was ahead", due), "Correct the clocks. To run it earlier, give the function another name"
	case a.IsFunction() && a.InRun():
		return overdue + ", because the one before has not ended", fmt.Sprintf("To end it, stop %s", a.Node)
	case a.IsFunction() && a.State != status.AppRunning:
		return overdue + ", because no replica runs the job", ""
	case a.Job.ClockAhead:
		text = fmt.Sprintf("nothing is due before %s: a clock was ahead, or that of %s is behind", due, f.Node)
		return text, "Correct the clocks. To let the times until then run again, run: regent reset " + string(a.Name)
	case a.InRun():
		return overdue + ", because the one before has not ended", "To end it, run: regent restart " + string(a.Name)
	case a.State != status.AppRunning:
		return overdue + ", because no node runs the job", ""
	case a.StatusText != "":
		return overdue + ": " + a.StatusText, ""
	}
	return overdue, fmt.Sprintf("To check the store and the clock of %s, run: regent doctor", a.Node)
}
