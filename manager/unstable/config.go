package unstable

// This file reads a configuration, and checks it without a node.

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"time"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/app/apps"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/checkup"
	"github.com/regent/regent/policy/config"
)

// ParseConfig is like manager.LoadConfig for a text that the program has, for example from go:embed. The text can't include files.
func ParseConfig(text []byte) (*config.Config, error) {
	const name = "(configuration)"
	read := func(path string) ([]byte, error) {
		if path != name {
			return nil, fs.ErrNotExist
		}
		return text, nil
	}
	return config.LoadWithZones(read, time.LoadLocation, []string{name}, nil)
}

// ReadConfigFile reads a file for config.Load. It stops one byte after the largest size that
// config.Load accepts, so that a huge file or an endless device does no harm.
func ReadConfigFile(path string) ([]byte, error) { return apps.ReadConfigFile(path) }

// specMax is the size limit of the specification in bytes, as JSON. It leaves 16 KiB for the other
// fields of the same record in the store.
const specMax = kv.MaxValue - 16<<10

// CheckSpecs refuses a specification that does not fit into its record. The error wraps manager.ErrConfig.
func CheckSpecs(specs []policy.Spec) error {
	if size := specSize(specs); size > specMax {
		return fmt.Errorf("%w: %d distributed apps are too many: %d bytes of specification, at most %d", apps.ErrConfig, len(specs), size, specMax)
	}
	return nil
}

// SpecsUsed returns how much of its record a specification fills. 1 is the limit.
func SpecsUsed(specs []policy.Spec) float64 { return float64(specSize(specs)) / specMax }

func specSize(specs []policy.Spec) int {
	raw, _ := json.Marshal(specs) // can't fail
	return len(raw)
}

// ExamineApp returns why an app of c could not start on this machine now, as "regent doctor" does without a node.
// It judges with the rights, the PATH and the working directory of this process.
func ExamineApp(c *config.Config, a policy.App) []checkup.Program {
	app, ok := c.App(a)
	if !ok {
		return nil
	}
	return workload.Of(workload.Definition{App: *app, Config: c, Hurry: true}).Problems().ForDoctor(a)
}

// RefusedApps returns why "regent config check" refuses apps of c on this machine. A node boots with them all the same.
func RefusedApps(c *config.Config) []config.Refusal { return apps.Refusals(c) }
