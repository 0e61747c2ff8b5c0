package main

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/url"
	"os"
	"slices"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/internal/host/journal"
	"github.com/regent/regent/manager/notify"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/audit/notice"
	"github.com/regent/regent/policy/status"
)

type notifyFlags struct {
	target
	notify.Options
	webhook string
	format  notice.Format
	events  []string
	test    bool
}

func newNotify() *cobra.Command {
	var f notifyFlags
	cmd := &cobra.Command{
		Use:   "notify (--webhook URL | -- COMMAND [ARG…])",
		Short: "Send incidents to a webhook or a command, until Ctrl-C",
		Long: `Sends one message when a trouble has failed "regent status --check" for a while, and one when it has
ended. Troubles with one cause are one incident. Your own drains, moves and applies give no message,
unless they go wrong. The level says whether to get up: critical, warning, info, or ok for the end.

The receiver gets one JSON object: as the body of a POST, or on the command's standard input.

Run the same line on every machine with a voter. Only one of them sends each message. If the receiver
is down, the cluster keeps the messages, and they are sent later, in their order.

Without a quorum the machines can't agree on a sender. Each of them then sends quorum_lost,
with "possible_duplicate": true.

With --events, you get no incidents, but every event of the types that you name.`,
		Example: `  regent notify --webhook https://chat.example/hooks/oncall
  regent notify --webhook https://chat.example/hooks/oncall --format mattermost --test
  regent notify --webhook https://ntfy.example/oncall --format ntfy
  regent notify --events failover,node_down -- ./page-me.sh`,
		Args: cobra.ArbitraryArgs,
		RunE: f.execute,
	}
	fs := cmd.Flags()
	fs.StringVar(&f.webhook, "webhook", "", "post each message to `URL` (default $REGENT_WEBHOOK, which other users can't see)")
	fs.StringVar((*string)(&f.format), "format", string(notice.JSON), "the `FORMAT` that the webhook expects: json, slack, mattermost or ntfy")
	fs.StringSliceVar(&f.events, "events", nil, "send single events of these `TYPES`, or all; separate them by commas")
	fs.StringVar((*string)(&f.Filter.App), "app", "", "send only what concerns `APP`")
	fs.StringVar(&f.Name, "name", "", "processes with the same `NAME` share the work (default: a hash of the receiver and the filters)")
	fs.BoolVar(&f.test, "test", false, "send one test message, and exit")
	f.bindLogin(cmd)
	return cmd
}

func (f *notifyFlags) execute(cmd *cobra.Command, command []string) (err error) {
	stderr := outliveOutput(cmd)
	if err := f.chooseReceiver(command); err != nil {
		return err
	}
	if err := f.chooseEvents(); err != nil {
		return err
	}
	if err := checkFlag("--app", f.Filter.App, policy.ParseApp); err != nil {
		return err
	}
	if f.Host, _ = os.Hostname(); f.test {
		ctx, cancel := context.WithTimeout(cmd.Context(), notice.SendMax)
		defer cancel()
		if err := f.Receiver(ctx, notice.MessageOf(notice.TestEvent(time.Now())).Notice(f.cluster, f.Host, time.Now(), false)); err != nil {
			return err
		}
		return printf(cmd, "the receiver has taken the test event\n")
	}
	f.Name = cmp.Or(f.Name, f.defaultName(command))
	f.Dir = os.Getenv("CACHE_DIRECTORY") // systemd sets it
	f.Self, f.Logger = policy.Nonce(uuid.NewString()), newLogger(stderr, journal.TextHandler, nil)
	ctx, stop := context.WithCancelCause(cmd.Context())
	defer stop(nil)
	var c *client
	f.Cluster, f.Connect = f.cluster, func(ctx context.Context) (_ remote.Client, err error) {
		if c, err = f.dial(ctx, forFullAccess); err == nil {
			c.onRefused.Store(&stop)
			return c.Client, nil
		}
		if e, ok := errors.AsType[*remote.Error](err); ok && e.Code == exitNoCluster {
			err = fmt.Errorf("%w: %s", notify.ErrNoCluster, e.Hint)
		}
		return remote.Client{}, err
	}
	err = notify.Run(ctx, f.Options)
	if c != nil {
		c.close()
	}
	if cause := context.Cause(ctx); errors.Is(cause, bus.ErrRefused) {
		return f.refusedError(cause)
	}
	return storeError("notify", err)
}

// defaultName must stay the same in all versions. Otherwise an upgrade would lose events, or send them twice.
func (f *notifyFlags) defaultName(command []string) string {
	types := f.Filter.Types
	if len(f.events) == 0 {
		types = []audit.EventType{ // what the first release sent by default
			audit.NodeDown, audit.Failover, audit.SlowFailover, audit.Takeover, audit.AppExited, audit.AppStartFailed,
			audit.Fenced, audit.StoreStalled, audit.CleanupFailed, audit.DoubleOwner,
		}
	}
	return fmt.Sprintf("%.8x", sha256.Sum256(fmt.Appendf(nil, "%q", []any{f.webhook, command, types, f.Filter.App})))
}

func (f *notifyFlags) chooseReceiver(command []string) error {
	if len(command) == 0 {
		f.webhook = cmp.Or(f.webhook, os.Getenv("REGENT_WEBHOOK"))
	}
	switch u, err := url.Parse(f.webhook); {
	case (f.webhook == "") == (len(command) == 0), len(command) > 0 && f.command.ArgsLenAtDash() != 0:
		return withHelp(f.command, usage("notify", "expected either --webhook URL, or -- and then a command"))
	case !slices.Contains(notice.Formats, f.format):
		return usage("--format", "expected json, slack, mattermost or ntfy, found %q", f.format)
	case len(command) > 0 && f.format != notice.JSON:
		return usage("--format", "a command always gets json. Remove the flag, or use --webhook")
	case len(command) > 0:
		if _, err := findProgram(command[0]); err != nil {
			return usage("notify", "%w", err)
		}
		f.Receiver = notify.Command(command, f.command.ErrOrStderr())
	case err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https":
		return usage("--webhook", "expected a URL that begins with http:// or https://")
	default:
		f.Receiver = notify.Webhook(f.webhook, f.format)
	}
	return nil
}

func (f *notifyFlags) chooseEvents() error {
	f.Events = len(f.events) > 0
	for _, name := range f.events {
		switch kind := audit.EventType(name); {
		case name == "all":
			f.Filter.Types = nil
			return nil
		case !slices.Contains(audit.EventTypes, kind) && !notice.IsOwn(kind):
			return usage("--events", "there is no event %q", name).WithHint("the events are: " + status.Join(audit.EventTypes, ", "))
		default:
			f.Filter.Types = append(f.Filter.Types, kind)
		}
	}
	return nil
}
