package config

import "github.com/regent/regent/policy"

// defaults are those defaults of an app that depend on the rules.
type defaults struct {
	restarts    int // restart.max
	onCrashLoop policy.CrashLoop
	fullStart   bool // start_type
}

// defaultsOf returns the defaults for these rules.
func defaultsOf(r policy.Rules) defaults {
	if r == policy.ErlangRules {
		return defaults{restarts: 0, onCrashLoop: policy.CrashStop, fullStart: false}
	}
	return defaults{restarts: 3, onCrashLoop: policy.CrashNextNode, fullStart: true}
}

// defaultRules returns the rules if the key rules is not set. The syntax of distributed decides, and
// without that the syntax of apps.
func (d *decoder) defaultRules() policy.Rules {
	written := d.syntax
	if len(d.distributed) > 0 {
		written = d.distributed[0].syntax
	}
	if written == erlang {
		return policy.ErlangRules
	}
	return policy.RegentRules
}
