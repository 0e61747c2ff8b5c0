package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/status"
)

// skewDefault is larger than the difference between synchronised clocks.
const skewDefault = 500 * time.Millisecond

func newVerify() *cobra.Command {
	var t target
	var skew time.Duration
	var since days
	cmd := &cobra.Command{
		Use:         "verify",
		Annotations: reads(access.Admin),
		Short:       "Search the history for signs that an app ran twice at once",
		Long: `Checks in the cluster's history that no app ever ran twice at once. If the command finds a
violation, it prints the events as evidence, and exits with code 1. The summary also says
which parts of the history are incomplete. Without a quorum, the command checks the files of the
nodes that are up, and says that the check is incomplete.

To compare events of two machines, the command uses their clocks. If the clocks may differ by
more than half a second, raise --skew.

To check a file, run "regent config check". To prove the standbys, run "regent rehearse".`,
		Example: `  regent verify
  regent verify --since 24h --json`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if skew < 0 {
				return withHelp(cmd, usage("verify", "--skew can't be negative"))
			}
			return t.run(forFullAccess, func(ctx context.Context, c *client) error {
				r, missing, err := c.checkHistory(ctx, since, skew)
				if err != nil {
					return err
				}
				defer c.warnMissing(missing)
				doc, text := verifyResult(t.cluster, skew, r, missing)
				if err := printResult(cmd, doc, text); err != nil || len(r.Findings) == 0 {
					return err
				}
				const hint = "docs/reference.md explains each violation. To keep the evidence, use: nats stream backup"
				return failure("verify", "%s", status.Counted(len(r.Findings), "violation")).WithHint(hint)
			})
		},
	}
	fs := cmd.Flags()
	fs.Var(&since, "since", "check only events of the last `DUR`, for example 2h or 7d")
	fs.DurationVar(&skew, "skew", skewDefault, "assume that the clocks of two machines differ by at most `DUR`")
	addJSONFlag(cmd)
	t.bind(cmd)
	return cmd
}

// checkHistory reads the history and the old revisions of the records, and checks them.
func (c *client) checkHistory(ctx context.Context, since days, skew time.Duration) (audit.Report, *audit.Missing, error) {
	events, missing, err := c.history(ctx, kv.EventFilter{Since: since.ago()}, allEvents)
	if err != nil {
		return audit.Report{}, nil, err
	}
	hasFirst := slices.ContainsFunc(events, func(e audit.Event) bool { return e.Seq == 1 })
	opts := audit.Options{Skew: skew, Middle: since > 0 || len(events) > 0 && !hasFirst, Partial: missing != nil}
	if opts.Partial {
		return audit.Check(events, nil, opts), missing, nil
	}
	var records []policy.Record
	add := func(r policy.Record) error {
		records = append(records, r)
		return nil
	}
	err = c.unlessNoQuorum(ctx, func(ctx context.Context) error {
		return c.withStore(ctx, func(ctx context.Context, s *kv.Store) error {
			records = nil
			return s.Past(ctx, add)
		})
	})
	return audit.Check(events, records, opts), nil, err
}

func verifyResult(cluster string, skew time.Duration, r audit.Report, missing *audit.Missing) (document any, text string) {
	r.Findings, r.Gaps = append([]audit.Finding{}, r.Findings...), append([]audit.Gap{}, r.Gaps...) // [] instead of null
	doc := struct {
		Schema  int            `json:"schema"`
		Cluster string         `json:"cluster"`
		OK      bool           `json:"ok"`
		Missing *audit.Missing `json:"missing,omitempty"`
		audit.Report
		From   policy.Time `json:"from"`
		To     policy.Time `json:"to"`
		SkewMS int64       `json:"skew_ms"`
	}{1, cluster, len(r.Findings) == 0, missing, r, policy.TimeOf(r.From), policy.TimeOf(r.To), skew.Milliseconds()}
	verdict := findingsText(r.Findings, skew)
	if missing != nil && len(r.Findings) == 0 {
		verdict = "INCOMPLETE: no violation in the events that can be read without a quorum. Run the check again when the quorum is back\n"
	}
	return doc, fmt.Sprintf("cluster %s: %s\n%s", cluster, verdict, summaryText(r, skew))
}

func findingsText(findings []audit.Finding, skew time.Duration) string {
	const shownMax = 20
	if len(findings) == 0 {
		return "no violation\n"
	}
	text := strings.ToUpper(status.Counted(len(findings), "violation")) + "\n"
	for i, f := range findings {
		if i == shownMax {
			return text + fmt.Sprintf("\n%d more: see --json\n", len(findings)-i)
		}
		if !f.Exact {
			f.Text += fmt.Sprintf(" (by the time of day; clocks may differ by %v)", skew)
		}
		text += fmt.Sprintf("\n%s: %s\n", f.Kind, oneLine(f.Text))
		for _, e := range f.Evidence {
			text += fmt.Sprintf("  event %-6d %s\n", e.Seq, eventLine(e))
			text += fmt.Sprintf("               by %s, at %v of clock %s, number %d of node process %s\n",
				orDash(e.By), e.Mono, orDash(e.Clock), e.N, orDash(e.Process))
		}
		for _, r := range f.Records {
			text += fmt.Sprintf("  record %-6s version %d: owner %s, epoch %d, highest %d\n", r.Key, r.Rev, orDash(r.Owner), r.Epoch, r.High)
		}
	}
	return text
}

func summaryText(r audit.Report, skew time.Duration) string {
	var b strings.Builder
	fmt.Fprintf(&b, "events       %d", r.Events)
	if r.Events > 0 {
		from, to := r.From.UTC().Format(time.RFC3339), r.To.UTC().Format(time.RFC3339)
		fmt.Fprintf(&b, ", %d to %d, from %s to %s, written by %s", r.First, r.Last, from, to, status.Counted(r.Processes, "process"))
	}
	fmt.Fprintf(&b, "\napps         %d: %s, %s, %d of them running\n",
		r.Apps, status.Counted(r.Claims, "claim"), status.Counted(r.Instances, "instance"), r.Running)
	fmt.Fprintf(&b, "successions  %d judged exactly, %d by the time of day (clocks may differ by %v), %d not judged\n",
		r.Exact, r.TimeOfDay, skew, r.Unjudged)
	fmt.Fprintf(&b, "records      %s\n", status.Counted(r.Records, "version"))
	heading := "not judged"
	for _, g := range r.Gaps {
		fmt.Fprintf(&b, "%-12s %d: %s\n", heading, g.Count, g.Text)
		heading = ""
	}
	return b.String()
}
