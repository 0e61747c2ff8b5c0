package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/cmd/regent/internal/doctor"
	"github.com/regent/regent/cmd/regent/internal/nodefile"
	"github.com/regent/regent/cmd/regent/internal/support"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func newReport() *cobra.Command {
	f := doctorFlags{target: target{quiet: true}, measure: measureDefault, noSecrets: true}
	cmd := &cobra.Command{
		Use:         "report [FILE]",
		Annotations: reads(access.Viewer), // leaves out what the role may not read
		Short:       "Pack what a support person needs into one file, without secrets",
		Long: `Writes a .tar.gz file with the versions, each node's status and machine, the results of doctor,
why and verify, the events, the cluster's specification and the configuration of this machine.
The default name is regent-report-CLUSTER-TIME.tar.gz. Only you can read the file.

The command also works without a quorum and without any node. It says what is missing.
If no node runs on this machine, name the configuration with --config.

` + strings.TrimSpace(support.LeftOut),
		Example: `  regent report
  regent report /tmp/night.tar.gz --config cluster.yaml`,
		Args: cobra.ArbitraryArgs,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 {
				return withHelp(cmd, usage("report", "expected at most one FILE"))
			}
			return f.writeReport(cmd.Context(), cmp.Or(args...))
		},
	}
	f.node.bindConfig(cmd.Flags())
	f.bind(cmd)
	return cmd
}

func (f *doctorFlags) writeReport(ctx context.Context, file string) error {
	if err := checkReportFile(file); err != nil {
		return err
	}
	if err := f.readLogin(); err != nil { // first, because the login may name the cluster
		return err
	}
	now := time.Now()
	file = cmp.Or(file, fmt.Sprintf("regent-report-%s-%s.tar.gz", node.Token(f.cluster), now.UTC().Format("20060102T150405Z")))
	a := &support.Archive{Secrets: support.LoginsIn(f.namedServer())}
	var parts sync.WaitGroup
	own := f.target // doctor changes its target
	parts.Go(func() {
		if err := own.run(forFullAccess, func(ctx context.Context, c *client) error { return c.addCluster(ctx, a) }); err != nil {
			a.Lacks("status, machines, why, events, verify and specification", err)
		}
	})
	f.addThisMachine(ctx, a)
	checks, err := f.checkAll()
	parts.Wait()
	switch {
	case errors.Is(err, errTimeout):
		a.Lacks("doctor.txt", err)
	case err != nil:
		return err
	default:
		a.Add("doctor.txt", doctor.NewReport(checks).Text(oneLine))
	}
	packed, err := a.Pack(f.cluster, now)
	if err == nil {
		err = cred.WriteSecret(file, packed)
	}
	if err != nil {
		return failure("report", "write %s: %w", file, err).WithHint("name a file in another directory. Run: regent report /tmp/report.tar.gz")
	}
	return printf(f.command, "wrote %s\n%s", file, a.Summary())
}

// checkReportFile refuses to replace a file that can't be an older report, such as a configuration.
func checkReportFile(file string) error {
	info, err := os.Lstat(file)
	if err != nil || info.Mode().IsRegular() && (info.Size() == 0 || isReport(file)) {
		return nil
	}
	return failure("report", "%s exists and is not a report", file).WithHint("choose another name. To name a configuration, use --config FILE")
}

func isReport(file string) bool {
	f, err := os.Open(file)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	return support.IsReport(f)
}

func (f *doctorFlags) addThisMachine(ctx context.Context, a *support.Archive) {
	name, _ := os.Hostname() // empty if unknown
	a.AddJSON("version.json", thisVersion())
	a.AddJSON("host.json", map[string]any{
		"name": name, "system": samehost.System(), "uid": os.Getuid(), "slew_ppm": samehost.ClockSlew(), "time": time.Now().Format(time.RFC3339),
	})
	configs := map[string][]string{}
	local, _ := nodefile.List() // doctor reports this error
	for _, n := range local {
		if n.Cluster == f.cluster && len(n.Config) > 0 {
			configs["config/"+fileName(n.Node)+".yaml"] = n.Config
		}
	}
	if len(f.node.config) > 0 {
		configs["config/given.yaml"] = f.node.config
	}
	if len(configs) == 0 {
		a.Lacks("configuration", errors.New("no node on this machine names its files. Add --config FILE"))
	}
	for name, files := range configs {
		if c, err := loadFiles(ctx, files); err != nil {
			a.Lacks(name, withoutQuotes(err))
		} else {
			a.Add(name, fmt.Sprintf("# merged from %q\n%s", files, support.Config(c)))
		}
	}
}

// withoutQuotes keeps only the positions of a configuration's errors.
func withoutQuotes(err error) error {
	if problems := diagnosticsOf(err); len(problems) > 0 {
		return support.Positions(problems)
	}
	return errors.New("the configuration can't be used. Run: regent config check FILE")
}

// fileName keeps a name from the network from becoming a path.
func fileName[T ~string](name T) string {
	return strings.NewReplacer("=40", "@", "=2E", ".").Replace(node.Token(string(name)))
}

// addCluster adds all parts that come from the running cluster.
func (c *client) addCluster(ctx context.Context, a *support.Archive) error {
	doc, err := c.AwaitStatus(ctx)
	if err != nil {
		a.Lacks("status, machines and why", err)
	}
	var parts sync.WaitGroup
	defer parts.Wait()
	if doc != nil {
		doc = support.Status(doc)
		a.Add("status.txt", statusText(doc, noColours))
		parts.Go(func() { c.addNodes(ctx, a, doc) })
	}
	reading, cancel := context.WithTimeoutCause(ctx, reachMax, service.ErrNoQuorum) // may end before the nodes have answered
	defer cancel()
	var stored sync.WaitGroup
	defer stored.Wait()
	if c.who.Role != "" && !c.who.Role.Includes(access.Admin) {
		a.Lacks("verify and specification", errors.New("this needs the role admin"))
	} else {
		stored.Go(func() { c.addVerify(reading, a) })
		stored.Go(func() { c.addSpecification(reading, a) })
	}
	c.addHistory(reading, a, doc)
	return nil
}

func (c *client) addNodes(ctx context.Context, a *support.Archive, doc *status.Document) {
	ctx, cancel := context.WithTimeout(ctx, reachMax)
	defer cancel()
	up := nodesThatAreUp(doc)
	var all sync.WaitGroup
	defer all.Wait()
	for _, n := range up {
		all.Go(func() {
			if own, err := c.Service.Status(ctx, n); err != nil {
				a.Lacks("status of "+string(n), err)
			} else {
				a.AddJSON("status/"+fileName(n)+".json", support.Status(own))
			}
		})
	}
	for _, n := range doc.Nodes {
		if !slices.Contains(up, n.Name) {
			a.Lacks("status and machine of "+string(n.Name), fmt.Errorf("the node's state is %s", n.State))
		}
	}
	for _, answer := range doctor.Examine(ctx, c.Service.Call, up) {
		if answer.Machine == nil {
			a.Lacks("machine of "+string(answer.Node), errors.New(answer.Unexamined().Detail))
		} else {
			a.AddJSON("machines/"+fileName(answer.Node)+".json", answer.Machine)
		}
	}
}

// addHistory adds the events, and why each app runs where it does. The status may be nil.
func (c *client) addHistory(ctx context.Context, a *support.Archive, doc *status.Document) {
	events, missing, err := c.historyByTime(ctx, kv.EventFilter{})
	if events = support.Events(events); err != nil {
		a.Lacks("events", err)
	} else {
		var text, lines bytes.Buffer
		for _, e := range events {
			text.WriteString(eventLine(e) + "\n")
			_ = json.NewEncoder(&lines).Encode(e) // the event came from JSON
		}
		a.Add("events.txt", text.String())
		a.Add("events.jsonl", lines.String())
	}
	if missing != nil {
		a.Lacks("some events", errors.New(missing.Text))
	}
	if doc == nil {
		return
	}
	for i, app := range doc.Apps {
		why := explain.WhyOf(doc, &doc.Apps[i])
		why.AddLastMove(events)
		a.Add("why/"+fileName(app.Name)+".txt", why.Text())
	}
}

func (c *client) addVerify(ctx context.Context, a *support.Archive) {
	r, missing, err := c.checkHistory(ctx, 0, skewDefault)
	if err != nil {
		a.Lacks("verify", err)
		return
	}
	for i := range r.Findings {
		r.Findings[i].Evidence = support.Events(r.Findings[i].Evidence)
	}
	_, text := verifyResult(c.cluster, skewDefault, r, missing)
	a.Add("verify.txt", text)
}

func (c *client) addSpecification(ctx context.Context, a *support.Archive) {
	err := c.unlessNoQuorum(ctx, func(ctx context.Context) error {
		yaml, err := c.specificationText(ctx, support.Specs)
		if err == nil {
			a.Add("specification.yaml", yaml)
		}
		return err
	})
	if err != nil {
		a.Lacks("specification", err)
	}
}
