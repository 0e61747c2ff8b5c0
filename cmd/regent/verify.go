package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func newVerify() *cobra.Command {
	var f verifyFlags
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Prove from the history that no app ever ran twice at once",
		Long: `Reads the cluster's history and proves from it that no app ever ran twice at once. Exit code 0:
it found nothing wrong. Exit code 1: it prints what went wrong, with the events that show it. The
summary also says for which part the history is incomplete.

To compare events of two machines, the command uses their time of day. If their clocks may differ
by more than half a second, say by how much with --skew.`,
		Example: `  regent verify
  regent verify --since 24h --json`,
		Args: arguments(false),
		RunE: func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	f.target.bind(cmd)
	fs := cmd.Flags()
	fs.Var(&f.since, "since", "only events of the last `DUR`")
	fs.DurationVar(&f.skew, "skew", skewDefault, "the clocks of two hosts differ by at most `DUR`")
	fs.BoolVar(&f.json, "json", false, "print JSON")
	return cmd
}

// skewDefault is larger than the difference between synchronised clocks.
const skewDefault = 500 * time.Millisecond

type verifyFlags struct {
	target
	since days
	skew  time.Duration
	json  bool
}

func (f *verifyFlags) run(cmd *cobra.Command) error {
	if f.skew < 0 {
		return withHelp(cmd, usage(title(cmd), "--skew can't be negative"))
	}
	ctx := cmd.Context()
	l, err := f.dial(ctx, cred.Cluster, cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	defer l.close()
	v := verified{cluster: string(l.cluster), skew: f.skew}
	if err := v.read(ctx, l, f.since); err != nil {
		return storeError("verify", err)
	}
	if err := v.print(cmd.OutOrStdout(), f.json); err != nil {
		return err
	}
	if n := len(v.report.Findings); n > 0 {
		return &ExitError{Code: exitFailed, What: "verify", Err: fmt.Errorf("%d %s", n, plural(n, "violation")), Hint: "keep the history: nats stream backup, and see docs/troubleshooting.md for what each means"}
	}
	return nil
}

func plural(n int, what string) string {
	if n == 1 {
		return what
	}
	return what + "s"
}

// verified is the result of the check of a history.
type verified struct {
	cluster string
	skew    time.Duration
	report  audit.Report
}

// read reads the history and the old revisions of the records, and checks them.
func (v *verified) read(ctx context.Context, l *link, since days) error {
	var filter kv.EventFilter
	if since > 0 {
		filter.Since = time.Now().Add(-time.Duration(since))
	}
	events, err := l.history(ctx, filter)
	if err != nil {
		return err
	}
	records, err := l.revisions(ctx)
	if err != nil {
		return err
	}
	middle := since > 0 || len(events) > 0 && events[0].Seq > 1
	v.report = audit.Check(events, records, audit.Options{Skew: v.skew, Middle: middle})
	return nil
}

func (v *verified) print(w io.Writer, asJSON bool) error {
	if asJSON {
		return printJSON(w, v.document())
	}
	_, err := io.WriteString(w, v.text())
	return failed("print", err)
}

// findingsMax is how many violations the text shows. JSON has all of them.
const findingsMax = 20

// text returns the report for people.
func (v *verified) text() string {
	r := &v.report
	var b strings.Builder
	fmt.Fprintf(&b, "cluster %s: ", v.cluster)
	if n := len(r.Findings); n > 0 {
		fmt.Fprintf(&b, "%d %s\n", n, strings.ToUpper(plural(n, "violation")))
	} else {
		b.WriteString("no violation\n")
	}
	for i, f := range r.Findings {
		if i == findingsMax {
			fmt.Fprintf(&b, "\n%d more: see --json\n", len(r.Findings)-i)
			break
		}
		b.WriteString(v.findingText(f))
	}
	v.summary(&b)
	return b.String()
}

func (v *verified) findingText(f audit.Finding) string {
	var b strings.Builder
	sure := ""
	if !f.Exact {
		sure = fmt.Sprintf(" (by the time of day, give or take %v)", v.skew)
	}
	fmt.Fprintf(&b, "\n%s: %s%s\n", f.Kind, oneLine(f.Text), sure)
	for _, e := range f.Evidence {
		fmt.Fprintf(&b, "  event %-6d %s\n", e.Seq, eventLine(e))
		fmt.Fprintf(&b, "               by %s, at %v of clock %s, number %d of life %s\n", orDash(e.By), e.Mono, orDash(e.Clock), e.N, orDash(e.Life))
	}
	for _, c := range f.Records {
		fmt.Fprintf(&b, "  record %-6s revision %d: owner %s, epoch %d, highest %d\n", c.Key, c.Rev, orDash(c.App.Owner.Node), c.App.Owner.Epoch, c.App.High)
	}
	return b.String()
}

func (v *verified) summary(b *strings.Builder) {
	r := &v.report
	fmt.Fprintf(b, "\nevents       %d", r.Events)
	if r.Events > 0 {
		const form = "2006-01-02T15:04:05Z"
		fmt.Fprintf(b, ", %d to %d, from %s to %s, of %d lives", r.Seq[0], r.Seq[1], r.From.UTC().Format(form), r.To.UTC().Format(form), r.Lives)
	}
	fmt.Fprintf(b, "\napps         %d: %d claims, %d instances, %d of them running\n", r.Apps, r.Claims, r.Instances, r.Running)
	fmt.Fprintf(b, "successions  %d judged exactly, %d by the time of day (give or take %v), %d not judged\n", r.Exact, r.TimeOfDay, v.skew, r.Unjudged)
	fmt.Fprintf(b, "records      %d revisions\n", r.Records)
	for i, g := range r.Gaps {
		head := ""
		if i == 0 {
			head = "not judged"
		}
		fmt.Fprintf(b, "%-12s %d: %s\n", head, g.Count, g.Text)
	}
}

// The JSON document of "verify --json".
type (
	verifyDocument struct {
		Schema      int               `json:"schema"` // 1
		Cluster     string            `json:"cluster"`
		OK          bool              `json:"ok"`
		Events      int               `json:"events"`
		First       uint64            `json:"first"` // sequence numbers of events
		Last        uint64            `json:"last"`
		From        *status.Time      `json:"from"` // null if there are no events
		To          *status.Time      `json:"to"`
		Lives       int               `json:"lives"`
		Apps        int               `json:"apps"`
		Claims      int               `json:"claims"`
		Instances   int               `json:"instances"`
		Running     int               `json:"running"`
		Records     int               `json:"records"`
		Successions successionsJSON   `json:"successions"`
		SkewMS      int64             `json:"skew_ms"`
		Findings    []findingDocument `json:"findings"`
		NotJudged   []gapJSON         `json:"not_judged"`
	}
	successionsJSON struct {
		Exact     int `json:"exact"`
		TimeOfDay int `json:"time_of_day"`
		Unjudged  int `json:"unjudged"`
	}
	findingDocument struct {
		Kind    audit.Kind       `json:"kind"`
		App     policy.App       `json:"app"`
		Text    string           `json:"text"`
		Exact   bool             `json:"exact"` // false: compared by the time of day
		Events  []audit.Event    `json:"events"`
		Records []recordDocument `json:"records"`
	}
	recordDocument struct {
		Key      string          `json:"key"`
		Revision policy.Revision `json:"revision"`
		Owner    node.Name       `json:"owner"`
		Session  policy.Session  `json:"session"`
		Epoch    policy.Epoch    `json:"epoch"`
		Nonce    policy.Nonce    `json:"nonce"`
		High     policy.Epoch    `json:"high"`
	}
	gapJSON struct {
		Count int    `json:"count"`
		Text  string `json:"text"`
	}
)

func (v *verified) document() verifyDocument {
	r := &v.report
	d := verifyDocument{
		Schema: 1, Cluster: v.cluster, OK: len(r.Findings) == 0, Events: r.Events, First: r.Seq[0], Last: r.Seq[1],
		Lives: r.Lives, Apps: r.Apps, Claims: r.Claims, Instances: r.Instances, Running: r.Running, Records: r.Records,
		Successions: successionsJSON{r.Exact, r.TimeOfDay, r.Unjudged}, SkewMS: v.skew.Milliseconds(),
		Findings: []findingDocument{}, NotJudged: []gapJSON{},
	}
	if r.Events > 0 {
		d.From, d.To = &status.Time{Time: r.From}, &status.Time{Time: r.To}
	}
	for _, f := range r.Findings {
		d.Findings = append(d.Findings, findingJSON(f))
	}
	for _, g := range r.Gaps {
		d.NotJudged = append(d.NotJudged, gapJSON{g.Count, g.Text})
	}
	return d
}

func findingJSON(f audit.Finding) findingDocument {
	d := findingDocument{Kind: f.Kind, App: f.App, Text: f.Text, Exact: f.Exact, Events: append([]audit.Event{}, f.Evidence...), Records: []recordDocument{}}
	for _, c := range f.Records {
		o := c.App.Owner
		d.Records = append(d.Records, recordDocument{
			Key: c.Key.String(), Revision: c.Rev, Owner: o.Node, Session: o.Session, Epoch: o.Epoch, Nonce: o.Nonce, High: c.App.High,
		})
	}
	return d
}
