package manager

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/applying/program"
)

// stubbornNode refuses the first permissions.
type stubbornNode struct {
	deployedNode
	refusals, permissions int
}

func (n *stubbornNode) StopApp(context.Context, policy.App) error { return nil }

func (n *stubbornNode) Permit(_ context.Context, _ policy.App, permitted bool) error {
	if !permitted {
		return nil
	}
	if n.refusals > 0 {
		n.refusals--
		return errors.New("no luck")
	}
	n.permissions++
	return nil
}

func TestADeployerRepeatsAFailedPermission(t *testing.T) {
	n := &stubbornNode{refusals: 2}
	d := newDeployer(n, slog.New(slog.DiscardHandler))
	d.withdraw(t.Context(), "billing")
	for range 5 {
		d.permitAgain(t.Context())
	}
	if n.permissions != 1 {
		t.Errorf("%d permissions, want 1", n.permissions)
	}
}

func TestTheAdviceForAProgramNamesNoFlagsOfANode(t *testing.T) {
	for _, e := range exits {
		hint := program.Hint(e.hint)
		for _, lacking := range []string{"--data", "--listen", "--cluster", "configuration"} {
			if strings.Contains(hint, lacking) {
				t.Errorf("%v: %s", e.err, hint)
			}
		}
	}
}
