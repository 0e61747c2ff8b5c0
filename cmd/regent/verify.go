package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// skewDefault is larger than the difference between synchronised clocks.
const skewDefault = 500 * time.Millisecond

func newVerify() *cobra.Command {
	var t target
	var v verified
	var since days
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "verify",
		Short: "Check in the history that no app ever ran twice at once",
		Long: `Checks in the cluster's history that no app ever ran twice at once. If the command finds a
violation, it prints the events that show it, and exits with code 1. The summary also says
which parts of the history are incomplete.

To compare events of two machines, the command uses their clocks. If these may differ by more
than half a second, raise --skew.`,
		Example: `  regent verify
  regent verify --since 24h --json`,
		Args: arguments(false),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if v.skew < 0 {
				return withHelp(cmd, usage("verify", "--skew can't be negative"))
			}
			if err := t.withLink(cmd, func(ctx context.Context, l *link) error { return v.check(ctx, l, since) }); err != nil {
				return err
			}
			if err := printAs(cmd.OutOrStdout(), asJSON, v.document(), v.text()); err != nil || len(v.report.Findings) == 0 {
				return err
			}
			return &ExitError{
				Code: exitFailed, What: "verify", Err: errors.New(counted(len(v.report.Findings), "violation")),
				Hint: "docs/troubleshooting.md explains each violation. To keep the evidence, use: nats stream backup",
			}
		},
	}
	fs := cmd.Flags()
	fs.Var(&since, "since", "only events of the last `DUR`, for example 2h or 7d")
	fs.DurationVar(&v.skew, "skew", skewDefault, "the clocks of two machines differ by at most `DUR`")
	fs.BoolVar(&asJSON, "json", false, "print JSON")
	t.bind(cmd)
	return cmd
}

// verified is the result of "regent verify".
type verified struct {
	cluster string
	skew    time.Duration
	report  audit.Report
}

// check reads the history and the old revisions of the records, and checks them.
func (v *verified) check(ctx context.Context, l *link, since days) error {
	events, err := l.history(ctx, kv.EventFilter{Since: since.ago()})
	if err != nil {
		return err
	}
	startIsMissing := since > 0 || len(events) > 0 && events[0].Seq > 1
	return l.withStore(ctx, func(ctx context.Context, s *kv.Store) error {
		var records []policy.Record
		err := s.Past(ctx, func(r policy.Record) error {
			records = append(records, r)
			return nil
		})
		v.cluster, v.report = string(l.cluster), audit.Check(events, records, audit.Options{Skew: v.skew, Middle: startIsMissing})
		return err
	})
}

// findingsMax is how many violations the text shows. JSON has all of them.
const findingsMax = 20

// text returns the report for people.
func (v *verified) text() string {
	r := &v.report
	var b strings.Builder
	fmt.Fprintf(&b, "cluster %s: ", v.cluster)
	if n := len(r.Findings); n > 0 {
		fmt.Fprintln(&b, strings.ToUpper(counted(n, "violation")))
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
