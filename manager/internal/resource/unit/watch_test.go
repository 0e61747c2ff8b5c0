package unit

import (
	"testing"

	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/policy/resource/service"
)

func TestHealthChecksPauseAsLongAsAUnitMayBeAway(t *testing.T) {
	if service.ReturnMax != systemd.InterruptionMax {
		t.Errorf("a unit may be away for %v, but its checks pause for %v", service.ReturnMax, systemd.InterruptionMax)
	}
}
